/**
 * @module
 * `witness.json`: what a node remembers of the other members' disks, and which start of its directory this is
 * (`src/raft/rollback/witness.ts`).
 */

import { readFile } from "node:fs/promises";
import type { BootWitness } from "../../raft/options.ts";
import type { Start, WitnessRecord } from "../../raft/rollback/record.ts";
import { errorCode, writeFileDurably } from "../disk/files.ts";
import { checksum } from "../log/record.ts";

const formatVersion = 1;
/** So many starts of this directory are kept: with these, others see whether it still knows the one that they remember. */
const startsMax = 16;

/** Where a log actor keeps the record. */
export interface WitnessStorage {
  /** Null when there is none, or it is damaged, or another directory's. The node then knows less, and that is all. */
  read(): Promise<WitnessRecord | null>;
  /** Replaces what was kept; durable when it resolves. Never called while one is under way. */
  write(record: WitnessRecord): Promise<void>;
}

export class WitnessFile implements WitnessStorage {
  readonly #path: string;
  readonly #incarnation: string;

  constructor(path: string, incarnation: string) {
    this.#path = path;
    this.#incarnation = incarnation;
  }

  async write(record: WitnessRecord): Promise<void> {
    const { start, startsBefore, floor, isSetBack, committedChange, committedTerms = [], witnessed } = record;
    const kept = { start, startsBefore, floor, isSetBack, committedChange, committedTerms, witnessed };
    const contents = { formatVersion, incarnation: this.#incarnation, ...kept };
    const whole = { ...contents, checksum: checksumOf(contents) };
    await writeFileDurably(this.#path, Buffer.from(`${JSON.stringify(whole, null, 2)}\n`));
  }

  async read(): Promise<WitnessRecord | null> {
    let text: string;
    try {
      text = await readFile(this.#path, "utf8");
    } catch (cause) {
      if (errorCode(cause) === "ENOENT") return null;
      throw cause;
    }
    const { checksum: found, ...contents } = objectOf(text);
    if (found !== checksumOf(contents) || contents["incarnation"] !== this.#incarnation) return null;
    if (contents["formatVersion"] !== formatVersion) return null;
    // Whoever has the checksum right was this class. Builds before the first release kept neither of the two.
    return { startsBefore: [], committedChange: null, ...contents } as unknown as WitnessRecord;
  }
}

/** With which the next process of a directory begins. */
export function nextStart(before: WitnessRecord | null, token: number): BootWitness {
  const start: Start = { number: (before?.start.number ?? 0) + 1, token };
  if (before === null) {
    return { start, startsBefore: [], floor: null, isSetBack: false, committedChange: null, witnessed: [] };
  }
  const { floor, isSetBack, committedChange, committedTerms = [], witnessed } = before;
  const startsBefore = [...before.startsBefore, before.start].slice(-startsMax);
  return { start, startsBefore, floor, isSetBack, committedChange, committedTerms, witnessed };
}

function objectOf(text: string): Readonly<Record<string, unknown>> {
  try {
    const value: unknown = JSON.parse(text);
    return typeof value === "object" && value !== null ? { ...value } : {};
  } catch {
    return {};
  }
}

function checksumOf(contents: object): string {
  return checksum(JSON.stringify(contents)).toString("hex");
}
