/**
 * @module
 * The events of a run, as a running hash and optionally as printed lines. Two runs of one seed must have the same
 * trace.
 */

export class Trace {
  #hash = 0x811c9dc5;
  #events = 0;
  readonly #hashes = new Map<string, number>();
  readonly #print: ((line: string) => void) | null;
  readonly #now: () => number;

  constructor(now: () => number, print: ((line: string) => void) | null) {
    this.#now = now;
    this.#print = print;
  }

  get events(): number {
    return this.#events;
  }

  /** The hash of all events so far. */
  get digest(): string {
    return (this.#hash >>> 0).toString(16).padStart(8, "0");
  }

  /** Records one event with up to three identifying numbers. `names` labels them in printed lines only. */
  note(what: string, node: string, names: string, one = 0, two = 0, three = 0): void {
    this.#events += 1;
    let hash = Math.imul(this.#hash ^ this.#hashOf(what), 0x01000193);
    hash = Math.imul(hash ^ this.#hashOf(node), 0x01000193);
    hash = Math.imul(hash ^ (this.#now() | 0), 0x01000193);
    hash = Math.imul(hash ^ one, 0x01000193);
    hash = Math.imul(hash ^ two, 0x01000193);
    hash = Math.imul(hash ^ three, 0x01000193);
    this.#hash = hash ^ (hash >>> 15);
    if (this.#print === null) return;
    const time = (this.#now() / 1e6).toFixed(6).padStart(10);
    const numbers = [one, two, three];
    const fields = names === "" ? [] : names.split(" ").map((name, at) => `${name} ${numbers[at] ?? 0}`);
    this.#print(`${time} ${node.padEnd(6)} ${what.padEnd(22)} ${fields.join(", ")}`);
  }

  #hashOf(text: string): number {
    const known = this.#hashes.get(text);
    if (known !== undefined) return known;
    let hash = 0x811c9dc5;
    for (let at = 0; at < text.length; at += 1) hash = Math.imul(hash ^ text.charCodeAt(at), 0x01000193);
    this.#hashes.set(text, hash);
    return hash;
  }
}
