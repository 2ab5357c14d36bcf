/**
 * @module
 * An example of docs/auto.md, word for word: a test compares them. It needs other instances, so it is only compiled.
 */
/* oxlint-disable no-console */

import { auto } from "balsa";

const balsa = await auto({
  name: "shop",
  peers: "dns:shop.internal:8091",
  secret: process.env.BALSA_SECRET,
  data: "./balsa",
  log: ({ level, message }) => level === "debug" || console.log(message),
});
await balsa.client.put("greeting", "hello");
process.on("SIGTERM", () => void balsa.close());
