/**
 * @module
 * Converts between a cache group, as `GET /cache` describes it, and the form that changes it.
 */

import { decodeUtf8 } from "../../../../base/bytes.ts";
import { BalsaError } from "../../../../base/errors/balsa-error.ts";
import { bytesIn } from "../../../../client/support/bytes.ts";
import { visibleText } from "../../../ui/visible-text.ts";

/** The body of `PUT /cache/<group>`. */
export interface CacheGroupBody {
  /** Has neither field if a program that embeds the node loads the values. */
  readonly source: {
    readonly store?: { readonly prefix?: string; readonly prefixBase64?: string };
    readonly origin?: { readonly url: string };
  };
  readonly bytesMax?: number;
  readonly ttl?: string;
  readonly staleWhileRevalidate?: string;
  readonly timeout?: string;
  readonly followCacheControl?: boolean;
  readonly passContentType?: boolean;
}

export interface ListedCacheGroup extends CacheGroupBody {
  readonly name: string;
  readonly bytesMax: number;
  readonly entries: number;
  readonly bytes: number;
  readonly hits: number;
  readonly misses: number;
  readonly loads: number;
  readonly peerLoads: number;
  readonly loadErrors: number;
  readonly evictions: number;
}

export interface GroupForm {
  readonly name: string;
  readonly kind: "store" | "origin";
  readonly prefix: string;
  readonly url: string;
  readonly size: string;
  readonly ttl: string;
  readonly staleWhileRevalidate: string;
  readonly timeout: string;
  readonly followCacheControl: boolean;
  readonly passContentType: boolean;
}

const units = ["B", "KiB", "MiB", "GiB"];

/** Undefined unless the group's source is the store. */
export function sourcePrefixOf({ source: { store } }: CacheGroupBody): Uint8Array | undefined {
  return store && bytesIn(store, "prefix");
}

export function isProgramGroup({ source }: CacheGroupBody): boolean {
  return source.store === undefined && source.origin === undefined;
}

/** Without a group, the form is empty. */
export function formOf(group?: ListedCacheGroup): GroupForm {
  return {
    name: group?.name ?? "",
    kind: group?.source.origin === undefined ? "store" : "origin",
    prefix: fieldTextOf((group && sourcePrefixOf(group)) ?? new Uint8Array()),
    url: group?.source.origin?.url ?? "",
    size: group === undefined ? "" : exactSize(group.bytesMax),
    ttl: group?.ttl ?? "",
    staleWhileRevalidate: group?.staleWhileRevalidate ?? "",
    timeout: group?.timeout ?? "",
    followCacheControl: group?.followCacheControl ?? false,
    passContentType: group?.passContentType ?? false,
  };
}

/** The options of an origin do not apply to the store. A group over the store shows them only if it has some already. */
export function showsOptions({ kind }: GroupForm, original?: ListedCacheGroup): boolean {
  if (kind === "origin") return true;
  if (original?.source.store === undefined) return false;
  const { ttl, staleWhileRevalidate, timeout, followCacheControl, passContentType } = original;
  return [ttl, staleWhileRevalidate, timeout, followCacheControl, passContentType].some(Boolean);
}

/**
 * Has only what the form shows. An unchanged form gives the settings of `original`, even for a prefix that a text field
 * cannot hold. Throws BAD_REQUEST for an invalid size; the node validates the rest.
 */
export function settingsOf(form: GroupForm, original?: ListedCacheGroup): CacheGroupBody {
  const isPrefixKept = form.prefix === formOf(original).prefix;
  const store = (isPrefixKept ? original?.source.store : undefined) ?? { prefix: form.prefix };
  const source = form.kind === "store" ? { store } : { origin: { url: form.url.trim() } };
  const options = showsOptions(form, original) ? form : formOf();
  const durations = (["ttl", "staleWhileRevalidate", "timeout"] as const).map((name) => [name, options[name].trim()]);
  return {
    source,
    ...(form.size.trim() !== "" && { bytesMax: parseSize(form.size) }),
    ...Object.fromEntries(durations.filter(([, text]) => text !== "")),
    ...(options.followCacheControl && { followCacheControl: true }),
    ...(options.passContentType && { passContentType: true }),
  };
}

/** What the user types is literal, so only a prefix that a field cannot show is escaped. */
function fieldTextOf(prefix: Uint8Array): string {
  const text = decodeUtf8(prefix);
  return text === undefined || /\p{C}/u.test(text) ? visibleText(prefix) : text;
}

function exactSize(bytes: number): string {
  const power = units.findLastIndex((_, each) => bytes % 1024 ** each === 0);
  return `${bytes / 1024 ** power} ${units[power]}`;
}

function parseSize(text: string): number {
  const [, amount, unit = "B"] = /^(\d+(?:\.\d+)?) *([a-z]+)?$/i.exec(text.trim()) ?? [];
  const power = units.findIndex((each) => each.toLowerCase() === unit.toLowerCase());
  const bytes = Math.round(Number(amount) * 1024 ** power);
  if (power >= 0 && bytes >= 1 && Number.isSafeInteger(bytes)) return bytes;
  throw new BalsaError("BAD_REQUEST", "bytesMax takes a size in B, KiB, MiB or GiB, such as 64 MiB");
}
