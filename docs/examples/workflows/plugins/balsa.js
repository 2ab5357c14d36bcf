import { auto } from "balsa";
import { startWorld } from "balsa/workflow";

export default function plugin(nitro) {
  globalThis.balsa = auto({ name: "shop" }); // Global, because steps are bundled separately.
  const world = startWorld(globalThis.balsa, { keep: "30d", drain: "4s" }).catch((error) => {
    console.error(error);
    process.exit(1);
  });
  nitro.hooks.hook("shutdown", async () => (await world).close()); // Nitro allows 5 s.
  nitro.hooks.hook("close", async () => {
    await (await globalThis.balsa).close();
    if (!import.meta.dev) process.exit(); // A step may still run.
  });
}
