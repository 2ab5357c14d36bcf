/**
 * @module
 * Turns a file's bytes into text. A byte order mark names the encoding, and without one it is UTF-8.
 */

import { getBOMEncoding } from "@exodus/bytes/encoding-lite.js";
import { formatPosition } from "./position.ts";

export type Decoder = InstanceType<typeof TextDecoder>;

export type DecodedText =
  /** `text` has no byte order mark. */
  | { readonly kind: "text"; readonly text: string; readonly isUtf8: boolean }
  | { readonly kind: "fault"; readonly why: string };

export const invalidUtf16 = "it has the byte order mark of UTF-16, but holds half a character";

/** The decoder for a file that begins with `head`, of which two bytes are enough. It drops the byte order mark. */
export function decoderFor(head: Uint8Array, { fatal = true }: { readonly fatal?: boolean } = {}): Decoder {
  return new TextDecoder(getBOMEncoding(head) ?? "utf-8", { fatal });
}

/** Never throws. NUL is rejected by default, because UTF-32 and unmarked UTF-16 would otherwise pass as text. */
export function decodeText(
  bytes: Uint8Array,
  { allowsNul = false }: { readonly allowsNul?: boolean } = {},
): DecodedText {
  const decoder = decoderFor(bytes);
  const isUtf8 = decoder.encoding === "utf-8";
  let text: string;
  try {
    text = decoder.decode(bytes);
  } catch {
    return isUtf8 ? faultAfter(validStartOf(bytes), "a byte is not UTF-8") : { kind: "fault", why: invalidUtf16 };
  }
  // The byte order mark of UTF-32 reads as that of UTF-16 and a NUL.
  const nulAt = allowsNul && isUtf8 ? -1 : text.indexOf("\0");
  if (nulAt < 0) return { kind: "text", text, isUtf8 };
  return faultAfter(text.slice(0, nulAt), "it has a NUL, as in UTF-32, or UTF-16 without a byte order mark");
}

function faultAfter(start: string, reason: string): DecodedText {
  return { kind: "fault", why: `${formatPosition(start, start.length)}: ${reason}; save the text as UTF-8` };
}

/** The text before the first byte that is not UTF-8, which is the first that a round trip changes. */
function validStartOf(bytes: Uint8Array): string {
  const changed = Buffer.from(Buffer.from(bytes).toString());
  const end = changed.findIndex((byte, at) => byte !== bytes[at]);
  return new TextDecoder().decode(bytes.subarray(0, end), { stream: true });
}
