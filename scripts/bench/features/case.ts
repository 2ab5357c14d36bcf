/**
 * @module
 * A case of the part `features`: the same work on Balsa and on a peer, and the data that the cases write.
 */

import { randomBytes } from "node:crypto";

/** The number of items that a call has handled, or a function that counts them after the measurement. */
export type Handled = number | (() => Promise<number>);

export type Call = () => Promise<Handled>;

export interface Side {
  readonly name: string;
  /** The servers. */
  readonly pids: readonly number[];
  /** Writes what the call needs. It is not measured. */
  prepare(): Promise<Call>;
}

export interface Case {
  readonly title: string;
  /** The number of items that each call must handle. */
  readonly size: number;
  /** Each round prepares and makes one call. By default, a call is prepared once and repeated throughout each slice. */
  readonly once?: boolean;
  readonly balsa: Side;
  readonly peer: Side;
}

export interface Item {
  readonly user: number;
  readonly cookie: object;
  readonly token: string;
}

/** The random bytes in each item, which no compression removes. */
export const tokenBytes = 70;

let names = 0;

export function uniqueName(): string {
  return `name-${++names}`;
}

/** About 200 bytes as JSON. */
export function itemAt(at: number): Item {
  return { user: at, cookie: { httpOnly: true, path: "/" }, token: randomBytes(tokenBytes).toString("hex") };
}

export function jsonAt(at: number): string {
  return JSON.stringify(itemAt(at));
}

export function keyAt(prefix: string, at: number): string {
  return `${prefix}key-${String(at).padStart(8, "0")}`;
}

/** The integers from `from` up to, but not including, `to`. */
export function indexes(from: number, to: number): number[] {
  return Array.from({ length: to - from }, (_, at) => from + at);
}
