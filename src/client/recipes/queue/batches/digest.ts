/**
 * @module
 * The digest of a batch's values: 64 bits in two lanes of multiplications and rotations. It has to notice a mistake, not
 * an attack, and a browser has no synchronous hash. Records store it, so it never changes.
 */

class Hash {
  high = 0x811c9dc5 | 0;
  low = 0x9747b28c | 0;

  append(code: number): void {
    this.high = Math.imul(((this.high << 13) | (this.high >>> 19)) ^ code, 0x9e3779b1);
    this.low = Math.imul(((this.low << 17) | (this.low >>> 15)) ^ code, 0x85ebca6b);
  }

  /** The order of such calls does not count. */
  add({ high, low }: Hash): void {
    this.high = (this.high + scrambled(high)) | 0;
    this.low = (this.low + scrambled(low)) | 0;
  }
}

/** Ignores the order of an object's keys. One pass over the text is much faster than sorting them. */
export function hashItems(items: readonly { readonly json: string }[]): string {
  const hash = new Hash();
  for (const { json } of items) {
    appendJson(hash, json);
    // JSON never has this code.
    hash.append(0);
  }
  return [hash.high, hash.low].map((lane) => (lane >>> 0).toString(16).padStart(8, "0")).join("");
}

/** Each member of an object has its own hash, which is added to the one around the object. */
function appendJson(whole: Hash, json: string): void {
  /** The hashes around the open objects. Undefined stands for an array. */
  const open: (Hash | undefined)[] = [];
  let hash = whole;
  let isInString = false;
  for (let at = 0; at < json.length; at++) {
    const character = json[at];
    const outer = !isInString && (character === "," || character === "}") ? open.at(-1) : undefined;
    if (outer !== undefined) {
      outer.add(hash);
      hash = character === "," ? new Hash() : outer;
      if (character === ",") continue;
    }
    hash.append(json.charCodeAt(at));
    if (character === '"') isInString = !isInString;
    else if (character === "\\") hash.append(json.charCodeAt(++at));
    else if (isInString) continue;
    else if (character === "]" || character === "}") open.pop();
    else if (character === "[") open.push(undefined);
    else if (character === "{") {
      open.push(hash);
      hash = new Hash();
    }
  }
}

/** Without it, two members that swap their values could keep their sum. */
function scrambled(lane: number): number {
  const once = Math.imul(lane ^ (lane >>> 16), 0x85ebca6b);
  const twice = Math.imul(once ^ (once >>> 13), 0xc2b2ae35);
  return twice ^ (twice >>> 16);
}
