/**
 * @module
 * Warns of a proxy that buffers streams. A node starts each stream with an event, so a silent one is held back.
 */

import { warnOnce } from "../../base/warn.ts";
import type { ClusterLink } from "./cluster-link.ts";

/** For each client, the checks whose open connection has received an event. */
const workingByLink = new WeakMap<ClusterLink, Set<BufferCheck>>();

/**
 * Warns if two connections in a row get no event, although a read between them has worked. Does not warn while another
 * stream of the client works: a busy node also serves its open connections long before it accepts new ones.
 */
export class BufferCheck {
  readonly #link: ClusterLink;
  readonly #working: Set<BufferCheck>;
  #servesReads = false;

  constructor(link: ClusterLink) {
    this.#link = link;
    this.#working = workingByLink.get(link) ?? new Set();
    workingByLink.set(link, this.#working);
  }

  onFirstEvent(): void {
    this.#working.add(this);
  }

  onClose(): void {
    this.#working.delete(this);
  }

  /** Call after each connection. `wasSilent`: it timed out before its first event. */
  onEnd(wasSilent: boolean, signal: AbortSignal): void {
    const isSuspect = wasSilent && this.#working.size === 0;
    if (isSuspect && this.#servesReads) {
      return warnOnce(
        "a watch receives nothing, although the node responds to reads: a proxy may be buffering its stream. " +
          "In nginx, set proxy_buffering off. See docs/operate/proxies.md",
      );
    }
    this.#servesReads = false;
    if (!isSuspect) return;
    this.#link.sendRead({ method: "GET", path: "/key/balsa/probe", signal, background: true }).then(
      () => (this.#servesReads = true),
      () => undefined,
    );
  }
}
