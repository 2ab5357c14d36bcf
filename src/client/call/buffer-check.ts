/**
 * @module
 * Warns of a proxy that buffers streams. A node starts each stream with an event, so a silent one is held back.
 */

import { warnOnce } from "../support/warn.ts";
import type { ClusterLink } from "./cluster-link.ts";

/** The clients that have received an event. Their silent streams have another cause, such as a busy node's backlog. */
const servedLinks = new WeakSet<ClusterLink>();

/** Warns if two connections in a row get no event, although a read between them has worked. */
export class BufferCheck {
  readonly #link: ClusterLink;
  #servesReads = false;

  constructor(link: ClusterLink) {
    this.#link = link;
  }

  onFirstEvent(): void {
    servedLinks.add(this.#link);
  }

  /** Call after each connection. `wasSilent`: it timed out before its first event. */
  onEnd(wasSilent: boolean, signal: AbortSignal): void {
    if (servedLinks.has(this.#link)) return;
    if (wasSilent && this.#servesReads) {
      return warnOnce(
        "a watch receives nothing, although the node responds to reads: a proxy may be buffering its stream. " +
          "In nginx, set proxy_buffering off. See docs/operate/proxies.md",
      );
    }
    this.#servesReads = false;
    if (!wasSilent) return;
    this.#link.sendRead({ method: "GET", path: "/key/balsa/probe", signal, background: true }).then(
      () => (this.#servesReads = true),
      () => undefined,
    );
  }
}
