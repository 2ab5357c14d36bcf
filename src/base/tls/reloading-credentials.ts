/**
 * @module
 * Credentials that are reloaded when their files change, with warnings before they expire.
 */

import { stat } from "node:fs/promises";
import { messageOf } from "../errors/caught.ts";
import { type Logger } from "../logger.ts";
import { expiringMsOf } from "./chain.ts";
import {
  type CredentialFiles,
  type Credentials,
  formatDay,
  type InspectedCredentials,
  inspectCredentials,
} from "./credentials.ts";
import { describeSource, pathOf } from "./source.ts";
import type { TlsRole } from "./trial-handshake.ts";

/** Returns why the other end would reject the credentials; undefined if no problem is known. */
export type ValidateCredentials = (credentials: Credentials) => string | undefined;

/**
 * The polling interval. A poll costs a few `stat` calls; a file watcher would miss network file systems and switched
 * symlinks.
 */
const pollMs = 2_000;
/** A key and its certificate are replaced one after the other, so only an error that lasts this long is logged. */
const faultGraceMs = 15_000;

const hourMs = 3_600_000;
const dayMs = 24 * hourMs;

export class ReloadingCredentials {
  readonly #files: CredentialFiles;
  readonly #log: Logger;
  readonly #validate: ValidateCredentials;
  readonly #roles: readonly TlsRole[];
  #newest: InspectedCredentials;
  /** The files' attributes when they were last read. */
  #fileStamp: string;
  #fault: { readonly message: string; readonly sinceMs: number; isLogged: boolean } | null = null;
  /** The remaining lifetime at which the next expiry warning is logged. */
  #noticeMs: number;
  #timer: NodeJS.Timeout | undefined;

  private constructor(
    files: CredentialFiles,
    log: Logger,
    validate: ValidateCredentials,
    roles: readonly TlsRole[],
    fileStamp: string,
    newest: InspectedCredentials,
  ) {
    this.#files = files;
    this.#log = log;
    this.#validate = validate;
    this.#roles = roles;
    this.#fileStamp = fileStamp;
    this.#newest = newest;
    this.#noticeMs = firstNoticeMs(newest);
    for (const warning of newest.warnings) log.warn(warning);
  }

  /** Throws a StartError that names the file and the cause. */
  static async read(
    files: CredentialFiles,
    log: Logger,
    validate: ValidateCredentials = () => undefined,
    roles: readonly TlsRole[] = ["server"],
  ): Promise<ReloadingCredentials> {
    const fileStamp = await fileStampOf(files);
    return new ReloadingCredentials(files, log, validate, roles, fileStamp, await inspectCredentials(files, roles));
  }

  get newest(): Credentials {
    return this.#newest.credentials;
  }

  /** Calls `onRenewed` with each newly loaded set of credentials, until `close`. */
  watch(onRenewed: (credentials: Credentials) => void): void {
    const poll = async (): Promise<void> => {
      if (await this.poll(Date.now())) onRenewed(this.newest);
      if (this.#timer !== undefined) this.#timer = setTimeout(() => void poll(), pollMs).unref();
    };
    this.#timer = setTimeout(() => void poll(), pollMs).unref();
  }

  close(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
  }

  /** Reloads the files if they have changed. Resolves with whether the credentials changed; never rejects. */
  async poll(nowMs: number): Promise<boolean> {
    const fileStamp = await fileStampOf(this.#files);
    const isRenewed = fileStamp !== this.#fileStamp && (await this.#read(fileStamp, nowMs));
    this.#logFault(nowMs);
    this.#warnOfExpiry(nowMs);
    return isRenewed;
  }

  async #read(fileStamp: string, nowMs: number): Promise<boolean> {
    this.#fileStamp = fileStamp;
    const name = describeSource(this.#files.cert, "certificate");
    try {
      const found = await inspectCredentials(this.#files, this.#roles);
      const isInUse = this.#newest.endMs > nowMs;
      if (isInUse && found.endMs <= nowMs) throw new Error(found.warnings.join("; "));
      const works = isInUse && this.#newest.fault === undefined;
      if (works && found.fault !== undefined) throw new Error(found.fault);
      const problem = this.#validate(found.credentials);
      if (works && problem !== undefined && this.#validate(this.newest) === undefined) throw new Error(problem);
      if (this.#fault?.isLogged === true) this.#log.info(`${name}: the files are valid again`);
      this.#fault = null;
      if (isSame(found.credentials, this.newest)) return false;
      this.#newest = found;
      this.#noticeMs = firstNoticeMs(found);
      this.#log.info(`${name}: reloaded; this certificate expires on ${formatDay(found.endMs)}`);
      for (const warning of found.warnings) this.#log.warn(warning);
      if (problem !== undefined) this.#log.warn(problem);
      return true;
    } catch (cause) {
      this.#fault = { message: messageOf(cause), sinceMs: this.#fault?.sinceMs ?? nowMs, isLogged: false };
      return false;
    }
  }

  #logFault(nowMs: number): void {
    const fault = this.#fault;
    if (fault === null || fault.isLogged || nowMs - fault.sinceMs < faultGraceMs) return;
    fault.isLogged = true;
    const until = formatDay(this.#newest.endMs);
    this.#log.error(`replaced files cannot be used, and the certificate until ${until} stays: ${fault.message}`);
  }

  /** Warns each time the remaining lifetime has halved. */
  #warnOfExpiry(nowMs: number): void {
    const { endMs } = this.#newest;
    const remainingMs = endMs - nowMs;
    if (remainingMs > this.#noticeMs) return;
    const name = describeSource(this.#files.cert, "certificate");
    const isExpired = remainingMs <= 0;
    this.#noticeMs = isExpired ? Number.NEGATIVE_INFINITY : remainingMs < hourMs ? 0 : remainingMs / 2;
    if (isExpired)
      this.#log.error(`${name}: this certificate expired on ${formatDay(endMs)}, and others reject it; renew it`);
    else
      this.#log.warn(
        `${name}: this certificate expires on ${formatDay(endMs)}, in ${formatDuration(remainingMs)}; renew it`,
      );
  }
}

/** A certificate that was already expired was reported when it was read. */
function firstNoticeMs({ startMs, endMs }: InspectedCredentials): number {
  if (endMs <= Date.now()) return Number.NEGATIVE_INFINITY;
  return expiringMsOf(startMs, endMs);
}

function formatDuration(milliseconds: number): string {
  const [count, unit] =
    milliseconds >= 2 * dayMs
      ? [Math.floor(milliseconds / dayMs), "days"]
      : [Math.max(1, Math.round(milliseconds / hourMs)), "hours"];
  return count === 1 ? "an hour" : `${count} ${unit}`;
}

/** A string that changes whenever one of the files does, following symlinks. */
async function fileStampOf({ cert, key, ca = "" }: CredentialFiles): Promise<string> {
  const stamps = [cert, key, ca].map(async (source) => {
    const path = pathOf(source);
    if (path === undefined || path === "") return "";
    const found = await stat(path, { bigint: true }).catch(() => null);
    return found === null ? "none" : [found.dev, found.ino, found.size, found.mtimeNs, found.ctimeNs].join();
  });
  return (await Promise.all(stamps)).join(" ");
}

function isSame(a: Credentials, b: Credentials): boolean {
  return a.cert === b.cert && a.key === b.key && a.ca === b.ca;
}
