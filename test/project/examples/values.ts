/**
 * @module
 * Examples of docs/guides/recipes.md, word for word: a test compares them, and runs these.
 */
/* oxlint-disable no-console */

import { BalsaClient } from "balsa/client";

await using client = new BalsaClient({ endpoints: ["127.0.0.1:8091"] });

const flags = await client.follow<boolean>("flags/");
if (flags.get("new-checkout") === true) console.log("enabled");
flags.onChange((name, value) => console.log(`${name} is now ${value}`));

const hosts = await client.follow("hosts/", { parse: String });
const urls = await client.follow("urls/", { parse: (text) => new URL(text) });
for (const [name, url] of urls) console.log(hosts.get(name), url.host);

const mailer = client.singleton("mailer", ({ signal, held }) => {
  const timer = setInterval(() => sendMail(held), 60_000);
  signal.addEventListener("abort", () => clearInterval(timer));
});
// On shutdown:
await mailer.stop();

const registration = await client.register("api", { url: "http://10.0.0.1:3000" });
const instances = await client.discover<{ url: string }>("api");
for (const { url } of instances.values()) console.log(url);

await registration.stop();

function sendMail(held: unknown): void {
  console.log(held);
}
