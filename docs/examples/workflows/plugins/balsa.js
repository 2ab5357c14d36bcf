import { auto } from "balsa";
import { startWorld } from "balsa/workflow";

export default function plugin(nitro) {
  globalThis.balsa = auto({ name: "shop" }); // Global, because steps are bundled separately.
  const world = startWorld(globalThis.balsa, { keep: "30d" }).catch((error) => {
    console.error(error);
    process.exit(1);
  });
  nitro.hooks.hook("shutdown", async () => (await world).close());
  nitro.hooks.hook("close", async () => (await globalThis.balsa).close());
}
