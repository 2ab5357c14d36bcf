/**
 * @module
 * The app of the experiment. It reads commands from stdin and writes events to stdout, one line each. Its argument is
 * a node's URL, or else the directory for a node of its own.
 */

import { closeSync, openSync } from "node:fs";
import { devNull } from "node:os";
import { createInterface } from "node:readline";
import { sleep } from "../../../src/base/async/timer.ts";
import { describeFailure } from "../../../src/client/support/thrown.ts";
import { auto, BalsaClient } from "../../../src/index.ts";
import { adapters } from "./adapters.ts";
import { fillBacklogs, recipes } from "./recipes.ts";
import { shiftClock } from "./shifted-clock.ts";
import type { AppCommand, AppEvent, SubjectContext } from "./subject.ts";

const [target = ""] = process.argv.slice(2);
const stepPauseMs = 300;
/** By subject, the warnings that are its reports without naming it. */
const patterns = new Map<string, RegExp | undefined>();
const warnings: string[] = [];
const descriptors: number[] = [];
let descriptorTimer: NodeJS.Timeout | undefined;

function send(event: AppEvent): void {
  process.stdout.write(`${JSON.stringify(event)}\n`);
}

function contextOf(client: BalsaClient, subject: string): SubjectContext {
  const onWork = (): void => send({ kind: "worked", subject });
  const onError = (cause: unknown): void => send({ kind: "reported", subject, text: describeFailure(cause) });
  const repeat = async (step: (count: number) => Promise<unknown>): Promise<void> => {
    for (let count = 1; ; await sleep(stepPauseMs)) await step(count++).then(onWork, onError);
  };
  return {
    ...{ client, name: subject, onWork, onError },
    onTick: (tick) => {
      send({ kind: "tick", subject, tickMs: tick.getTime() });
      onWork();
    },
    repeat: (step) => void repeat(step),
    async open(open) {
      for (; ; await sleep(stepPauseMs)) {
        try {
          return await open();
        } catch (cause) {
          onError(cause);
        }
      }
    },
    claimWarnings(pattern) {
      patterns.set(subject, pattern);
      // A process gets some warnings only once.
      for (const text of warnings) if (pattern.test(text)) onError(text);
    },
  };
}

function onWarning({ message }: Error): void {
  const named = [...patterns.keys()].filter((subject) => message.split(/[^\w.-]/).includes(subject));
  const subjects =
    named.length > 0 ? named : [...patterns].filter(([, each]) => each?.test(message)).map(([name]) => name);
  for (const subject of subjects) send({ kind: "reported", subject, text: message });
  warnings.push(message);
  process.stderr.write(`${message}\n`);
}

/** Descriptors that Balsa closes are taken too. */
function takeDescriptors(): void {
  try {
    for (;;) descriptors.push(openSync(devNull, "r"));
  } catch {
    descriptorTimer ??= setInterval(takeDescriptors, 10);
  }
}

function execute(command: AppCommand): void {
  switch (command.kind) {
    case "start": {
      const client = own?.client ?? new BalsaClient({ endpoints: [target] });
      for (const [name, start] of Object.entries({ ...recipes, ...adapters })) {
        const subject = `${name}-${command.generation}`;
        patterns.set(subject, undefined);
        send({ kind: "started", subject });
        start(contextOf(client, subject));
      }
      return;
    }
    case "takeDescriptors":
      return takeDescriptors();
    case "freeDescriptors":
      clearInterval(descriptorTimer);
      for (const descriptor of descriptors.splice(0)) closeSync(descriptor);
      return;
    case "setClock":
      return shiftClock(command.offsetMs);
    case "block":
      return void Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, command.ms);
  }
}

process.removeAllListeners("warning").on("warning", onWarning);
const alone = { name: "limits", data: target, http: "127.0.0.1:0", raft: "127.0.0.1:0" };
const own = target.startsWith("http") ? undefined : await auto(alone);
await fillBacklogs(own?.client ?? new BalsaClient({ endpoints: [target] }));
for await (const line of createInterface({ input: process.stdin })) {
  execute(JSON.parse(line) as AppCommand);
  send({ kind: "confirmed" });
}
process.exit(0);
