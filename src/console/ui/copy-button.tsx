/**
 * @module
 * A button that copies text as it is stored, where a selection would copy its escapes.
 */

import type { VNode } from "preact";
import { useEffect, useState } from "preact/hooks";
import { Button } from "./controls.tsx";

/** By then, the clipboard may hold something else. */
const copiedMs = 5_000;

export function CopyButton({ text }: { readonly text: string }): VNode {
  const [last, setLast] = useState<{ text: string; isCopied: boolean }>();
  useEffect(() => {
    const timer = last?.isCopied === true ? setTimeout(setLast, copiedMs) : undefined;
    return () => clearTimeout(timer);
  }, [last]);
  return (
    <>
      <span class="muted small-text" role="status">
        {last?.text === text && (last.isCopied ? "Copied" : "The browser did not allow copying")}
      </span>
      <Button small onClick={() => setLast({ text, isCopied: copy(text) })}>
        Copy
      </Button>
    </>
  );
}

/** `navigator.clipboard` exists only on HTTPS and loopback, and a text field would change the line ends. */
function copy(text: string): boolean {
  let isCopied = false;
  const onCopy = (event: ClipboardEvent): void => {
    event.preventDefault();
    event.clipboardData?.setData("text/plain", text);
    isCopied = true;
  };
  // Chromium copies nothing while the caret is in a password field, even one that has lost the focus.
  getSelection()?.removeAllRanges();
  document.addEventListener("copy", onCopy);
  document.execCommand("copy");
  document.removeEventListener("copy", onCopy);
  return isCopied;
}
