/**
 * @module
 * The tag that names a process to operators: `@<host>:<pid>`. It ends the value of a leased key that a recipe writes
 * anyway, so it costs no request, needs no further permission, and goes with the lease. An election's value is the
 * user's, so there it ends the key.
 */

import { bytesOf, textOf } from "../../base/bytes.ts";

/** A process that holds or waits for something. It reports this itself, so the text cannot be trusted. */
export interface Holder {
  readonly host: string;
  readonly pid: number;
}

const hostLengthMax = 255;

/** The host is percent-encoded, so the tag is ASCII without a `/`. */
export function encodeHolder({ host, pid }: Holder): string {
  // The round trip replaces a lone surrogate, on which encodeURIComponent throws.
  return `@${encodeURIComponent(textOf(bytesOf(host.slice(0, hostLengthMax))))}:${pid}`;
}

/** The value of a lock's key. A caller that admits several holders says so before its tag. */
export function lockValueOf(tag: string, holders: number): string {
  return holders === 1 ? tag : `holders=${holders}${tag}`;
}

/** The `holders` of the caller that wrote a lock's key. */
export function parseHolderLimit(value: Uint8Array | undefined): number {
  const start = String.fromCharCode(...(value?.subarray(0, 13) ?? []));
  return Number(/^holders=([1-9]\d{0,3})(?:@|$)/.exec(start)?.[1] ?? 1);
}

/** The holder whose tag ends a key or value. Undefined if there is none, as from a browser or from Balsa 0.3. */
export function parseHolder(tagged: Uint8Array | undefined): Holder | undefined {
  if (tagged === undefined) return undefined;
  try {
    const [, host, pid] = /@([^@/:]+):(\d{1,10})$/.exec(textOf(tagged)) ?? [];
    return host === undefined ? undefined : { host: decodeURIComponent(host), pid: Number(pid) };
  } catch {
    // Any program may write these keys, with any bytes.
    return undefined;
  }
}
