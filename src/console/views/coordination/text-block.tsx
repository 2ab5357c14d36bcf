/**
 * @module
 * A stored text of several lines under a heading, for dialogs.
 */

import type { VNode } from "preact";
import { KeyText } from "../../ui/index.ts";

const shownBytesMax = 20_000;

export function TextBlock({ title, value }: { readonly title: string; readonly value: string | Uint8Array }): VNode {
  return (
    <div>
      <h3>{title}</h3>
      <pre>
        <KeyText value={value} max={shownBytesMax} multiline />
      </pre>
    </div>
  );
}
