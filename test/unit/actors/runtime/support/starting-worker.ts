import { runActor } from "../../../../../src/actors/runtime/entry.ts";

// Never finishes starting. Counts its own exit event, which a terminated thread does not get.
runActor<Int32Array>(({ config, supervisor }) => {
  process.on("exit", () => Atomics.add(config, 0, 1));
  supervisor.listening(0);
  return new Promise(() => undefined);
});
