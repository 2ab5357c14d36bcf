// app.cjs
const { appendFile } = require("node:fs/promises");
const { PermanentError } = require("balsa");
const { rateLimitStore } = require("balsa/express-rate-limit");
const express = require("express");
const { rateLimit } = require("express-rate-limit");
const { balsa } = require("./start.cjs");

const visits = balsa.client.queue("visits");
const worker = visits.work(
  async ({ data }) => {
    try {
      await appendFile("visits.log", `${data.link}\n`);
    } catch (cause) {
      throw new PermanentError(String(cause), { cause }); // The second attempt is only for interruptions.
    }
  },
  { attempts: 2, concurrency: 6, drain: "5s" },
);

const app = express();
app.use(rateLimit({ windowMs: 60_000, limit: 6000, store: rateLimitStore(balsa.client) }));
app.post("/visits/:link", (request, response, next) => {
  visits.add({ data: request.params }).then(() => response.sendStatus(202), next);
});
const server = app.listen(process.env.PORT ?? 3000);

async function shutDown() {
  setTimeout(() => server.closeAllConnections(), 5000).unref(); // A busy keep-alive connection never closes.
  await Promise.all([new Promise((resolve) => server.close(resolve)), worker.stop()]);
  await balsa.close();
}
for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, () => void shutDown());
