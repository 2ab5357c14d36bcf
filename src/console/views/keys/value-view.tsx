/**
 * @module
 * Shows a value as JSON, text or hex. A large one is shown in part, and can be downloaded.
 */

import type { VNode } from "preact";
import { useMemo, useState } from "preact/hooks";
import { decodeUtf8 } from "../../../base/bytes.ts";
import type { Item } from "../../../client/api/item.ts";
import { Button, CopyButton, formatBytes, KeyText } from "../../ui/index.ts";
import { type Excerpt, formatHex, formatHexDump, indentJson, kindOf, startBytes, startOf } from "./model/value-text.ts";

type Mode = "JSON" | "Text" | "Hex";

const firstLength = 16 * 1024;
/** Beyond this, the page would become slow: each invisible character is an element. */
const lengthMax = 256 * 1024;
const defaultModes = { json: "JSON", text: "Text", binary: "Hex" } as const;

export function ValueView({ item, label }: { readonly item: Item; readonly label: string }): VNode {
  const { value } = item;
  const kind = useMemo(() => kindOf(value), [value]);
  const text = useMemo(() => (kind === "binary" ? "" : (decodeUtf8(value) ?? "")), [value]);
  const [chosen, setChosen] = useState<Mode>();
  const [length, setLength] = useState(firstLength);
  const modes: readonly Mode[] = kind === "json" ? ["JSON", "Text", "Hex"] : ["Text", "Hex"];
  const mode = chosen !== undefined && modes.includes(chosen) ? chosen : defaultModes[kind];
  const { content, isCut } = useMemo(() => contentOf(value, mode, length), [value, mode, length]);
  return (
    <div class="value-view">
      <div class="row">
        {modes.map((each) => (
          <Button key={each} small kind="quiet" pressed={each === mode} onClick={() => setChosen(each)}>
            {each}
          </Button>
        ))}
        <span class="muted small-text size">{formatBytes(value.length)}</span>
        {text !== "" && <CopyButton text={text} />}
        <Button small onClick={() => download(item)}>
          Download
        </Button>
      </div>
      {/* biome-ignore lint/a11y/noNoninteractiveTabindex: the keyboard has to reach what scrolls */}
      <section class="value" aria-label={label} tabIndex={0}>
        {value.length === 0 ? <span class="muted">The value is empty.</span> : content}
      </section>
      {isCut && (
        <div class="row muted small-text">
          Only the start is shown. The download has all of it.
          {length < lengthMax && (
            <Button small onClick={() => setLength(length * 4)}>
              Show more
            </Button>
          )}
        </div>
      )}
    </div>
  );
}

/** The start of a value in one line; as hex if it is binary. Shows nothing without a value. */
export function ValuePreview({ value }: { readonly value: Uint8Array | undefined }): VNode {
  const start = value && startOf(value);
  const isBinary = start?.some((byte) => byte === 0 || byte > 0xf4) === true;
  return (
    <div class="value-start muted">
      {start?.length === 0 && <i>empty</i>}
      {start && <KeyText value={isBinary ? formatHex(start) : start} max={startBytes} />}
    </div>
  );
}

/** A search's match in one line. It is text also in a binary value, because the search was for text. */
export function ValueExcerpt({ bytes, offset }: Excerpt): VNode {
  return (
    <div class="value-start muted">
      <KeyText value={bytes} max={startBytes} isExcerpt={offset > 0} />
    </div>
  );
}

function contentOf(value: Uint8Array, mode: Mode, length: number): { content: VNode; isCut: boolean } {
  if (mode === "Hex")
    return { content: <pre>{formatHexDump(value.subarray(0, length))}</pre>, isCut: value.length > length };
  const shown = mode === "JSON" ? indentJson(decodeUtf8(value) ?? "", length) : value;
  return { content: <KeyText value={shown} multiline max={length} />, isCut: shown.length > length };
}

/** The type keeps a browser from opening the value as a page. */
function download({ key, value }: Item): void {
  const link = document.createElement("a");
  link.href = URL.createObjectURL(new Blob([value.slice()], { type: "application/octet-stream" }));
  link.download = /\w[\w.-]{0,99}$/.exec(decodeUtf8(key) ?? "")?.[0] ?? "value";
  link.click();
  setTimeout(() => URL.revokeObjectURL(link.href), 60_000);
}
