/**
 * @module
 * Notices that outlast their view, for the outcome of a request that the user did not wait for.
 */

import type { VNode } from "preact";
import { useLayoutEffect, useState } from "preact/hooks";
import { Button } from "./controls.tsx";

const briefMs = 10_000;
const notices = new Map<string, VNode>();
let onChange: (() => void) | undefined;

/**
 * Shows a `Notice` or a `Problem` in every view until the user dismisses it, or with `isBrief` for 10 s. It replaces the
 * notice with the same id, and undefined removes that.
 */
export function showNotice(
  id: string,
  notice: VNode | undefined,
  { isBrief = false }: { readonly isBrief?: boolean } = {},
): void {
  if (notice === undefined) notices.delete(id);
  else notices.set(id, notice);
  if (isBrief) setTimeout(() => notices.get(id) === notice && showNotice(id, undefined), briefMs);
  onChange?.();
}

export function clearNotices(): void {
  notices.clear();
  onChange?.();
}

/** The shell renders this once. */
export function Notices(): VNode {
  const [, render] = useState({});
  useLayoutEffect(() => {
    onChange = () => render({});
    // A view that was unmounted in this render may have added a notice.
    onChange();
  }, []);
  return (
    <section class="notices" aria-label="Notices" aria-live="polite">
      {Array.from(notices, ([id, notice]) => (
        <div key={id}>
          {notice}
          <Button small kind="quiet" onClick={() => showNotice(id, undefined)}>
            Dismiss
          </Button>
        </div>
      ))}
    </section>
  );
}
