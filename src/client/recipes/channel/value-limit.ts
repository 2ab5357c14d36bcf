/**
 * @module
 * Reads the nodes' `valueBytesMax`, so that a client does not upload a large message in vain. On a slow link, that upload
 * would time out before the node can reject it, and fail the messages behind it.
 */

import { BalsaError } from "../../../base/errors/balsa-error.ts";
import { isObject, type JsonObject } from "../../../base/json/object.ts";
import { type ClusterLink, expectJson } from "../../call/cluster-link.ts";

/** The limit is read again after this time, because nodes may restart with another. */
const cacheMs = 5_000;

export class ValueLimit {
  readonly #link: ClusterLink;
  #cached: { readonly bytesMax: Promise<unknown>; readonly untilMs: number } | undefined;

  constructor(link: ClusterLink) {
    this.#link = link;
  }

  /**
   * Throws VALUE_TOO_LARGE if the nodes are known to reject a value of this size. Otherwise returns what is left of the
   * client's timeout, which is at least half of it.
   */
  async check(bytes: number): Promise<number> {
    const { clock } = this.#link;
    const [startMs, timeoutMs] = [clock.monotonic(), this.#link.timeoutMsOf({})];
    if (this.#cached === undefined || startMs >= this.#cached.untilMs) {
      // If the limit cannot be read, the node decides.
      const bytesMax = this.#read(Math.ceil(timeoutMs / 4)).catch(() => undefined);
      this.#cached = { bytesMax, untilMs: startMs + cacheMs };
    }
    const bytesMax = await this.#cached.bytesMax;
    if (typeof bytesMax === "number" && bytes > bytesMax)
      throw new BalsaError("VALUE_TOO_LARGE", `the nodes accept no value larger than ${bytesMax} bytes`);
    return Math.ceil(Math.max(timeoutMs / 2, startMs + timeoutMs - clock.monotonic()));
  }

  /** Checks the permission first, because a node audits a denied request. */
  async #read(timeoutMs: number): Promise<unknown> {
    const get = async (path: string): Promise<JsonObject> =>
      expectJson(await this.#link.sendRead({ method: "GET", path, timeoutMs }));
    const { observe, admin } = await get("/whoami");
    if (observe !== true && admin !== true) return undefined;
    const { settings } = await get("/status");
    return isObject(settings) ? settings["valueBytesMax"] : undefined;
  }
}
