/**
 * @module
 * A progress line at the bottom of the terminal. It appears only on a TTY, and only for slow work.
 */

import { stripVTControlCharacters } from "node:util";
import { withoutSecrets } from "../../base/errors/secret.ts";

const shownAfterMs = 1_000;
const drawnEveryMs = 250;
const clearLine = "\r\u001b[2K";

type Stream = Pick<NodeJS.WriteStream, "write" | "isTTY" | "columns">;

export interface Screen {
  readonly stdout: Stream;
  readonly stderr: Stream;
}

/**
 * Waits for `work`, and shows `text` with the elapsed time, unless it is empty. Other output appears above that line.
 * An unfinished line, such as a prompt, is left alone.
 */
export async function withProgress<T>(
  text: () => string,
  work: () => Promise<T>,
  screen: Screen = process,
): Promise<T> {
  if (screen.stderr.isTTY !== true || process.env["TERM"] === "dumb") return await work();
  const line = new ProgressLine(text, screen);
  try {
    return await work();
  } finally {
    line.end();
  }
}

class ProgressLine {
  readonly #text: () => string;
  readonly #startedAt = performance.now();
  readonly #timer: NodeJS.Timeout;
  readonly #draw: (chunk: string) => void;
  readonly #restore: readonly (() => void)[];
  /** The text on screen; empty if there is none. */
  #drawn = "";
  /** Whether the cursor is at the start of a line. */
  #isAtLineStart = true;

  constructor(text: () => string, { stdout, stderr }: Screen) {
    this.#text = text;
    const write = stderr.write.bind(stderr);
    this.#draw = (chunk) => void write(chunk);
    this.#restore = [stdout, stderr].filter(({ isTTY }) => isTTY).map((stream) => this.#writeAbove(stream));
    this.#timer = setInterval(() => this.#show(stderr.columns), drawnEveryMs);
    this.#timer.unref();
  }

  end(): void {
    clearInterval(this.#timer);
    this.#clear();
    for (const restore of this.#restore) restore();
  }

  #show(columns: number): void {
    const elapsedMs = performance.now() - this.#startedAt;
    const what = withoutSecrets(stripVTControlCharacters(this.#text()));
    if (!this.#isAtLineStart || what === "" || elapsedMs < shownAfterMs) return;
    const elapsed = ` (${Math.floor(elapsedMs / 1_000)} s)`;
    // Some terminals report no width. A full line would wrap.
    const width = (columns > 0 ? columns : 80) - 1 - elapsed.length;
    const cut = `${what.length <= width ? what : `${what.slice(0, width - 1)}…`}${elapsed}`;
    if (cut !== this.#drawn) this.#draw(`${clearLine}${cut}`);
    this.#drawn = cut;
  }

  #clear(): void {
    if (this.#drawn !== "") this.#draw(clearLine);
    this.#drawn = "";
  }

  /** Makes the stream clear the progress line before each write. Returns a function that undoes this. */
  #writeAbove(stream: Stream): () => void {
    const { write } = stream;
    const above = (...args: Parameters<typeof write>): boolean => {
      this.#clear();
      const [chunk] = args;
      if (chunk.length > 0)
        this.#isAtLineStart = typeof chunk === "string" ? chunk.endsWith("\n") : chunk.at(-1) === 10;
      return write.apply(stream, args);
    };
    stream.write = above as typeof write;
    return () => {
      stream.write = write;
    };
  }
}
