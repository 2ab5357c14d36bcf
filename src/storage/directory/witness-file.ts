/**
 * @module
 * `witness.json`: a node's records of its peers' durable positions, and the number of its current start. The Raft core
 * uses both to detect a disk that was rolled back.
 */

import { readFile } from "node:fs/promises";
import type { BootWitness } from "../../raft/options.ts";
import type { Start, WitnessRecord } from "../../raft/rollback/record.ts";
import { errorCode, writeFileDurably } from "../disk/files.ts";
import { checksum } from "../log/record.ts";

const formatVersion = 1;
/**
 * How many earlier starts are stored. Peers use them to check that this directory still knows the start that they
 * recorded.
 */
const startsMax = 16;

/** Where the log actor stores the peer records. */
export interface WitnessStorage {
  /**
   * Null if the records are missing, damaged, or from another directory. That is no error: the node only knows less.
   */
  read(): Promise<WitnessRecord | null>;
  /** Replaces the stored records. Durable when it resolves. One call at a time. */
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
    // The checksum matches, so this class wrote the file. Builds before the first release stored neither of these two
    // fields.
    return { startsBefore: [], committedChange: null, ...contents } as unknown as WitnessRecord;
  }
}

/** The records with which a new process starts: the stored ones, with the next start number. */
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
