/**
 * @module
 * Credentials that are reloaded when their files change, with warnings before they expire.
 */

import { stat } from "node:fs/promises";
import { messageOf } from "../errors/caught.ts";
import {
  type CredentialFiles,
  type Credentials,
  dayOf,
  type InspectedCredentials,
  inspectCredentials,
} from "./credentials.ts";
import { nameOf, pathOf } from "./source.ts";
import type { TlsRole } from "./trial-handshake.ts";

export type Say = (level: "info" | "warn" | "error", message: string) => void;

/** Returns why the other end would reject the credentials; undefined if no problem is known. */
export type Judge = (credentials: Credentials) => string | undefined;

/**
 * The polling interval. A poll costs a few `stat` calls; a file watcher would miss network file systems and switched
 * symlinks.
 */
const lookMs = 2_000;
/** A key and its certificate are replaced one after the other, so only an error that lasts this long is logged. */
const faultGraceMs = 15_000;

const hourMs = 3_600_000;
const dayMs = 24 * hourMs;
/**
 * The first expiry warning comes when less time remains than both this and `noticeShare` of the certificate's lifetime.
 */
const noticeMsMax = 21 * dayMs;
const noticePart = 0.2;

export class KeptCredentials {
  readonly #files: CredentialFiles;
  readonly #say: Say;
  readonly #judge: Judge;
  readonly #roles: readonly TlsRole[];
  #newest: InspectedCredentials;
  /** The files' attributes when they were last read. */
  #marks: string;
  #fault: { readonly message: string; readonly sinceMs: number; isTold: boolean } | null = null;
  /** The remaining lifetime at which the next expiry warning is logged. */
  #noticeMs: number;
  #timer: NodeJS.Timeout | undefined;

  private constructor(
    files: CredentialFiles,
    say: Say,
    judge: Judge,
    roles: readonly TlsRole[],
    marks: string,
    newest: InspectedCredentials,
  ) {
    this.#files = files;
    this.#say = say;
    this.#judge = judge;
    this.#roles = roles;
    this.#marks = marks;
    this.#newest = newest;
    this.#noticeMs = firstNoticeMs(newest);
    for (const warning of newest.warnings) say("warn", warning);
  }

  /** Throws a StartError that names the file and the cause. */
  static async read(
    files: CredentialFiles,
    say: Say,
    judge: Judge = () => undefined,
    roles: readonly TlsRole[] = ["server"],
  ): Promise<KeptCredentials> {
    const marks = await marksOf(files);
    return new KeptCredentials(files, say, judge, roles, marks, await inspectCredentials(files, roles));
  }

  get newest(): Credentials {
    return this.#newest.credentials;
  }

  /** Calls `onRenewed` with each newly loaded set of credentials, until `close`. */
  watch(onRenewed: (credentials: Credentials) => void): void {
    const look = async (): Promise<void> => {
      if (await this.look(Date.now())) onRenewed(this.newest);
      if (this.#timer !== undefined) this.#timer = setTimeout(() => void look(), lookMs).unref();
    };
    this.#timer = setTimeout(() => void look(), lookMs).unref();
  }

  close(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
  }

  /** Reloads the files if they have changed. Resolves with whether the credentials changed; never rejects. */
  async look(nowMs: number): Promise<boolean> {
    const marks = await marksOf(this.#files);
    const isRenewed = marks !== this.#marks && (await this.#read(marks, nowMs));
    this.#tellFault(nowMs);
    this.#tellEnd(nowMs);
    return isRenewed;
  }

  async #read(marks: string, nowMs: number): Promise<boolean> {
    this.#marks = marks;
    const name = nameOf(this.#files.cert, "certificate");
    try {
      const found = await inspectCredentials(this.#files, this.#roles);
      const isInUse = this.#newest.endMs > nowMs;
      if (isInUse && found.endMs <= nowMs) throw new Error(found.warnings.join("; "));
      const works = isInUse && this.#newest.fault === undefined;
      if (works && found.fault !== undefined) throw new Error(found.fault);
      const objection = this.#judge(found.credentials);
      if (works && objection !== undefined && this.#judge(this.newest) === undefined) throw new Error(objection);
      if (this.#fault?.isTold === true) this.#say("info", `${name}: the files are valid again`);
      this.#fault = null;
      if (isSame(found.credentials, this.newest)) return false;
      this.#newest = found;
      this.#noticeMs = firstNoticeMs(found);
      this.#say("info", `${name}: reloaded; this certificate expires on ${dayOf(found.endMs)}`);
      for (const warning of found.warnings) this.#say("warn", warning);
      if (objection !== undefined) this.#say("warn", objection);
      return true;
    } catch (cause) {
      this.#fault = { message: messageOf(cause), sinceMs: this.#fault?.sinceMs ?? nowMs, isTold: false };
      return false;
    }
  }

  #tellFault(nowMs: number): void {
    const fault = this.#fault;
    if (fault === null || fault.isTold || nowMs - fault.sinceMs < faultGraceMs) return;
    fault.isTold = true;
    const until = dayOf(this.#newest.endMs);
    this.#say("error", `replaced files cannot be used, and the certificate until ${until} stays: ${fault.message}`);
  }

  /** Warns each time the remaining lifetime has halved. */
  #tellEnd(nowMs: number): void {
    const { endMs } = this.#newest;
    const leftMs = endMs - nowMs;
    if (leftMs > this.#noticeMs) return;
    const name = nameOf(this.#files.cert, "certificate");
    const isOver = leftMs <= 0;
    this.#noticeMs = isOver ? Number.NEGATIVE_INFINITY : leftMs < hourMs ? 0 : leftMs / 2;
    if (isOver)
      this.#say("error", `${name}: this certificate expired on ${dayOf(endMs)}, and others reject it; renew it`);
    else this.#say("warn", `${name}: this certificate expires on ${dayOf(endMs)}, in ${spanOf(leftMs)}; renew it`);
  }
}

/** A certificate that was already expired was reported when it was read. */
function firstNoticeMs({ startMs, endMs }: InspectedCredentials): number {
  if (endMs <= Date.now()) return Number.NEGATIVE_INFINITY;
  return Math.min(noticeMsMax, noticePart * (endMs - startMs));
}

function spanOf(milliseconds: number): string {
  const [count, unit] =
    milliseconds >= 2 * dayMs
      ? [Math.floor(milliseconds / dayMs), "days"]
      : [Math.max(1, Math.round(milliseconds / hourMs)), "hours"];
  return count === 1 ? "an hour" : `${count} ${unit}`;
}

/** A string that changes whenever one of the files does, following symlinks. */
async function marksOf({ cert, key, ca = "" }: CredentialFiles): Promise<string> {
  const marks = [cert, key, ca].map(async (source) => {
    const path = pathOf(source);
    if (path === undefined || path === "") return "";
    const found = await stat(path, { bigint: true }).catch(() => null);
    return found === null ? "none" : [found.dev, found.ino, found.size, found.mtimeNs, found.ctimeNs].join();
  });
  return (await Promise.all(marks)).join(" ");
}

function isSame(a: Credentials, b: Credentials): boolean {
  return a.cert === b.cert && a.key === b.key && a.ca === b.ca;
}
