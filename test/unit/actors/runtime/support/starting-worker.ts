import { runActor } from "../../../../../src/actors/runtime/entry.ts";

// Its start never ends. It counts its own exit, which a terminated thread does not see.
runActor<Int32Array>(({ config, supervisor }) => {
  process.on("exit", () => Atomics.add(config, 0, 1));
  supervisor.listening(0);
  return new Promise(() => undefined);
});
