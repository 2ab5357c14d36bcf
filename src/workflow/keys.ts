/**
 * @module
 * The names of a World's keys (docs/reference/formats.md). They are below the reserved prefix, so a restore into a
 * running cluster leaves them as they are, like the queue that holds the World's messages.
 */

import { createHash } from "node:crypto";
import { recipePrefixOf } from "../client/tasks/options.ts";

const encoded = encodeURIComponent;

/** Sorts like the number. */
export function padded(number: number, digits = 10): string {
  return String(number).padStart(digits, "0");
}

/** Stands for text of any length in a key. */
export function digestOf(text: string): string {
  return createHash("sha256").update(text).digest("base64url");
}

/** The first key behind a folder, which ends with "/". */
export function endOf(folder: string): string {
  return `${folder.slice(0, -1)}0`;
}

export class Keys {
  /** What deliveries are sealed with. */
  readonly secret: string;
  /** The folder of the runs' records. */
  readonly runs: string;
  /** The folder of the ended runs, by time. */
  readonly ended: string;
  /** The folder of the ended runs that still have hooks or payloads to delete. */
  readonly cleanups: string;
  /** The folder of the hooks, by id. */
  readonly hooks: string;
  readonly #prefix: string;

  /** Throws a BalsaError `BAD_REQUEST`. */
  constructor(name: string) {
    this.#prefix = recipePrefixOf("workflow", name);
    this.secret = `${this.#prefix}secret`;
    this.runs = `${this.#prefix}runs/`;
    this.ended = `${this.#prefix}ended/`;
    this.cleanups = `${this.#prefix}cleanups/`;
    this.hooks = `${this.#prefix}hooks/`;
  }

  run(runId: string): string {
    return this.runs + encoded(runId);
  }

  /** The folder of the runs that have this status, and this workflow if one is given. */
  index(status: string, workflowName?: string): string {
    const folder = workflowName === undefined ? "by-status" : `by-name/${digestOf(workflowName)}`;
    return `${this.#prefix}${folder}/${status}/`;
  }

  indexesOf({ runId, status, workflowName }: Record<"runId" | "status" | "workflowName", string>): string[] {
    return [this.index(status), this.index(status, workflowName)].map((folder) => folder + encoded(runId));
  }

  endedAt(timeMs: number, runId = ""): string {
    return `${this.ended}${padded(Math.max(0, Math.floor(timeMs)), 15)}/${encoded(runId)}`;
  }

  cleanup(runId: string): string {
    return this.cleanups + encoded(runId);
  }

  /** Marks a run whose payloads were deleted, so that no late write stores more. */
  gone(runId: string): string {
    return `${this.#prefix}gone/${encoded(runId)}`;
  }

  /** The folder of all that belongs to one run, or one of its subfolders. */
  data(runId: string, folder?: "log" | "parts" | "hooks" | "steps" | "streams"): string {
    return `${this.#prefix}data/${encoded(runId)}/${folder === undefined ? "" : `${folder}/`}`;
  }

  event(runId: string, slot: number): string {
    return this.data(runId, "log") + padded(slot);
  }

  /** The keys that lead to a hook: from its run, from its id, and from its token. */
  ownHook(runId: string, hookId: string): string {
    return this.data(runId, "hooks") + encoded(hookId);
  }

  hook(hookId: string): string {
    return this.hooks + encoded(hookId);
  }

  token(digest: string): string {
    return `${this.#prefix}tokens/${digest}`;
  }

  /** Marks a step that has ended outside the run's orchestrator. */
  endedStep(runId: string, stepId: string): string {
    return this.data(runId, "steps") + encoded(stepId);
  }

  ownStream(runId: string, name: string): string {
    return this.data(runId, "streams") + encoded(name);
  }

  /** The folder of a stream's writes. Names are unique across runs. */
  stream(name: string): string {
    return `${this.#prefix}streams/${encoded(name)}/`;
  }
}
