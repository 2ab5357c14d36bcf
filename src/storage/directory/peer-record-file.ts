/**
 * @module
 * `witness.json`: a node's records of its peers' durable positions, and the number of its current start. The Raft core
 * uses both to detect a disk that was rolled back.
 */

import { readFile } from "node:fs/promises";
import { parseJsonFields } from "../../base/json/lenient.ts";
import type { BootPeerRecords } from "../../raft/options.ts";
import type {
  CommittedTerm,
  DurablePosition,
  PeerRecord,
  PeerRecords,
  ProcessStart,
} from "../../raft/rollback/record.ts";
import { errorCode, writeFileDurably } from "../disk/files.ts";
import { encodeWithChecksum, jsonChecksum } from "../log/checksum.ts";
import { DirectoryWatch, type HeldDirectory } from "./directory-watch.ts";

const formatVersion = 1;
/**
 * How many earlier starts are stored. Peers use them to check that this directory still knows the start that they
 * recorded.
 */
const startsMax = 16;

/** Where the log actor stores the peer records. */
export interface PeerRecordStorage {
  /**
   * Null if the records are missing, damaged, or from another directory. That is no error: the node only knows less.
   */
  read(): Promise<PeerRecords | null>;
  /** Replaces the stored records. Durable when it resolves. One call at a time. */
  write(record: PeerRecords): Promise<void>;
}

export class PeerRecordFile implements PeerRecordStorage {
  readonly #path: string;
  readonly #incarnation: string;
  readonly #watch: DirectoryWatch;

  /** With `held`, a write fails once another directory has taken that one's path. */
  constructor(path: string, incarnation: string, held?: HeldDirectory) {
    this.#watch = new DirectoryWatch(held);
    this.#path = path;
    this.#incarnation = incarnation;
  }

  async write(record: PeerRecords): Promise<void> {
    this.#watch.requireSame();
    const contents = { formatVersion, incarnation: this.#incarnation, ...toStored(record) };
    await writeFileDurably(this.#path, encodeWithChecksum(contents));
  }

  async read(): Promise<PeerRecords | null> {
    let text: string;
    try {
      text = await readFile(this.#path, "utf8");
    } catch (cause) {
      if (errorCode(cause) === "ENOENT") return null;
      throw cause;
    }
    const { checksum: storedChecksum, ...contents } = parseJsonFields(text);
    if (storedChecksum !== jsonChecksum(contents) || contents["incarnation"] !== this.#incarnation) return null;
    if (contents["formatVersion"] !== formatVersion) return null;
    // The checksum matches, so this class wrote the file.
    return fromStored(contents as unknown as StoredRecords);
  }
}

/** The records with which a new process starts: the stored ones, with the next start number. */
export function nextStart(previous: PeerRecords | null, token: number): BootPeerRecords {
  const start: ProcessStart = { number: (previous?.start.number ?? 0) + 1, token };
  if (previous === null) {
    return { start, startsBefore: [], voteFloor: null, isRolledBack: false, committedChange: null, peers: [] };
  }
  const { voteFloor, isRolledBack, committedChange, committedTerms = [], peers } = previous;
  const startsBefore = [...previous.startsBefore, previous.start].slice(-startsMax);
  return { start, startsBefore, voteFloor, isRolledBack, committedChange, committedTerms, peers };
}

/** The records under the keys of `witness.json`, which never change. */
export interface StoredRecords {
  readonly start: ProcessStart;
  readonly startsBefore?: readonly ProcessStart[];
  readonly floor: PeerRecords["voteFloor"];
  readonly isSetBack: boolean;
  readonly committedChange?: PeerRecords["committedChange"];
  readonly committedTerms?: readonly CommittedTerm[];
  readonly witnessed: readonly (Omit<PeerRecord, "durablePosition"> & { readonly reach: DurablePosition })[];
}

function toStored(records: PeerRecords): StoredRecords {
  const { start, startsBefore, voteFloor, isRolledBack, committedChange, committedTerms = [], peers } = records;
  const witnessed = peers.map(({ durablePosition, ...peer }) => ({ ...peer, reach: durablePosition }));
  return { start, startsBefore, floor: voteFloor, isSetBack: isRolledBack, committedChange, committedTerms, witnessed };
}

function fromStored(stored: StoredRecords): PeerRecords {
  // Builds before the first release stored neither `startsBefore` nor `committedChange`.
  const { start, startsBefore = [], floor, isSetBack, committedChange = null, committedTerms = [], witnessed } = stored;
  const peers = witnessed.map(({ reach, ...peer }) => ({ ...peer, durablePosition: reach }));
  return { start, startsBefore, voteFloor: floor, isRolledBack: isSetBack, committedChange, committedTerms, peers };
}
