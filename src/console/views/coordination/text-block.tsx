/**
 * @module
 * A stored text of several lines under a heading, for dialogs.
 */

import type { VNode } from "preact";
import { textOf } from "../../../client/support/bytes.ts";
import { formatBytes, KeyText } from "../../ui/index.ts";
import { indentJson, kindOf } from "../keys/model/value-text.ts";

const shownLengthMax = 100_000;

export function TextBlock({ title, value }: { readonly title: string; readonly value: string | Uint8Array }): VNode {
  return (
    <div>
      <h3>{title}</h3>
      <pre>
        <KeyText value={value} max={shownLengthMax} multiline />
      </pre>
    </div>
  );
}

/** Adds the size to the heading, and indents JSON. */
export function ValueBlock({ title, value }: { readonly title: string; readonly value: Uint8Array }): VNode {
  const shown = kindOf(value) === "json" ? indentJson(textOf(value), shownLengthMax) : value;
  return <TextBlock title={`${title}, ${formatBytes(value.length)}`} value={shown} />;
}
