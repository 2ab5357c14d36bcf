/**
 * @module
 * The card of the open key or a new one.
 */

import type { ComponentChildren, VNode } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";

interface PanelProps {
  readonly title: ComponentChildren;
  readonly actions?: ComponentChildren;
  /** The title takes the focus whenever this becomes true, so the keyboard need not pass the rest of the list. */
  readonly focusOn?: boolean;
  readonly children: ComponentChildren;
}

export function Panel({ title, actions, focusOn = false, children }: PanelProps): VNode {
  const heading = useRef<HTMLHeadingElement>(null);
  useLayoutEffect(() => {
    if (focusOn) heading.current?.focus();
  }, [focusOn]);
  return (
    <section class="card key-panel" aria-label="Details">
      <header class="section-head">
        <h2 ref={heading} tabIndex={-1}>
          {title}
        </h2>
        {actions && <div class="row">{actions}</div>}
      </header>
      {children}
    </section>
  );
}
