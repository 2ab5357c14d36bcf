/** Sends a report each morning, from one instance of a program. `client` is a BalsaClient. */
export function startReports(client, send) {
  return client.schedule("report", "0 6 * * *", ({ tick }) => send(tick));
}
