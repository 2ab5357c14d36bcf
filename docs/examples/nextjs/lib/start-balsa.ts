import { type AutoInstance, auto } from "balsa";

declare global {
  /** Global, because each route and each hot reload may get its own copy of a module. */
  var balsa: Promise<AutoInstance> | undefined;
}

/** How long requests may delay a shutdown. The hand-over needs the rest of the platform's grace period. */
const drainMsMax = 10_000;

export function startBalsa(): Promise<AutoInstance> {
  globalThis.balsa ??= auto({ name: "shop", reload: true }).then(closeBeforeExit);
  return globalThis.balsa;
}

/**
 * On a signal, Next.js finishes its requests and `after()` callbacks, and calls `process.exit()`. It has no hook between
 * the two, so this defers that call until the instance has closed.
 */
function closeBeforeExit(instance: AutoInstance): AutoInstance {
  const exit = process.exit.bind(process);
  const closeAndExit = (code?: number): void => {
    instance.close().then(
      () => exit(code),
      () => exit(1),
    );
  };
  for (const signal of ["SIGINT", "SIGTERM"]) {
    process.once(signal, () => {
      process.exit = closeAndExit as typeof process.exit;
      setTimeout(closeAndExit, drainMsMax, 1);
    });
  }
  return instance;
}
