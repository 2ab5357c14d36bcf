// For Next.js. Nitro uses plugins/balsa.js.

import { auto } from "balsa";
import { startWorld } from "balsa/workflow";

globalThis.balsa = auto({ name: "shop" }); // Global, because steps and routes are bundled separately.
const world = await startWorld(globalThis.balsa, { keep: "30d" });
const instance = await globalThis.balsa;

// On a signal, Next.js finishes its requests, and calls `process.exit()`. It has no hook between the two, so this defers
// that call. Requests get 10 s, and the hand-over needs the rest of the platform's grace period.
const exit = process.exit.bind(process);
const closeAndExit = (code) => {
  instance.close().then(
    () => exit(code),
    () => exit(1),
  );
};
for (const signal of ["SIGINT", "SIGTERM"]) {
  process.once(signal, () => {
    void world.close();
    process.exit = closeAndExit;
    setTimeout(closeAndExit, 10_000, 1);
  });
}
