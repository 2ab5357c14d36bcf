import { auto } from "balsa";
import { building, dev } from "$app/env";

const balsa = building ? undefined : await auto({ name: "shop", reload: true });

if (balsa) {
  balsa.client.schedule("report", "* * * * *", () => console.log("report"));
  if (!dev) process.once("sveltekit:shutdown", () => void balsa.close());
}

export function handle({ event, resolve }) {
  event.locals.client = balsa?.client;
  return resolve(event);
}
