/**
 * @module
 * A stored text of several lines under a heading, for dialogs.
 */

import type { VNode } from "preact";
import { decodeUtf8 } from "../../../base/bytes.ts";
import { CopyButton, formatBytes, KeyText } from "../../ui/index.ts";
import { indentJson, kindOf } from "../keys/model/value-text.ts";

const shownLengthMax = 100_000;

interface TextProps {
  readonly title: string;
  readonly value: string | Uint8Array;
  /** The text for "Copy". There is no button if it is empty. */
  readonly stored?: string;
}

export function TextBlock({ title, value, stored = "" }: TextProps): VNode {
  return (
    <div>
      <div class="section-head">
        <h3>{title}</h3>
        {stored !== "" && <CopyButton text={stored} />}
      </div>
      <pre>
        <KeyText value={value} max={shownLengthMax} multiline />
      </pre>
    </div>
  );
}

/** Adds the size to the heading, indents JSON, and offers a copy of the stored text. */
export function ValueBlock({ title, value }: { readonly title: string; readonly value: Uint8Array }): VNode {
  const kind = kindOf(value);
  const stored = kind === "binary" ? "" : (decodeUtf8(value) ?? "");
  const shown = kind === "json" ? indentJson(stored, shownLengthMax) : value;
  return <TextBlock title={`${title}, ${formatBytes(value.length)}`} value={shown} stored={stored} />;
}
