import { setImmediate } from "node:timers/promises";
import { runActor } from "../../../src/actors/runtime/entry.ts";
import { openStateDatabase } from "../../../src/storage/state/level-state-storage.ts";

// Creates iterators in a loop. It reports that it is listening once the loop runs.
runActor<string>(async (context) => {
  const { config: path, supervisor } = context;
  await supervisor.acquire(path);
  const database = await openStateDatabase(path);
  const iterate = async (): Promise<never> => {
    await setImmediate();
    for (let made = 0; ; made++) {
      if (made === 200) supervisor.listening(0);
      await (made % 2 === 0 ? database.iterator() : database.keys()).close();
    }
  };
  iterate().catch((cause: unknown) => context.fail(cause));
  return { stop: () => database.close() };
});
