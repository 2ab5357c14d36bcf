/**
 * @module
 * Runs a command of the command line in this process, with stdout as a terminal or as a pipe.
 */

export interface Captured<T> {
  readonly result: T;
  readonly stdout: string;
  readonly stderr: string;
}

/** `terminal` has the variables that decide about colour. Without it, stdout is a pipe. */
export async function captureOutput<T>(
  work: () => T | Promise<T>,
  terminal?: Readonly<Record<string, string>>,
): Promise<Captured<T>> {
  const { env } = process;
  const [stdout, stderr] = [capture(process.stdout, terminal !== undefined), capture(process.stderr, false)];
  process.env = { ...terminal };
  try {
    return { result: await work(), stdout: stdout.text(), stderr: stderr.text() };
  } finally {
    process.env = env;
    stdout.restore();
    stderr.restore();
  }
}

function capture(stream: NodeJS.WriteStream, isTTY: boolean): { text(): string; restore(): void } {
  const before = { write: stream.write.bind(stream), isTTY: stream.isTTY };
  const chunks: Uint8Array[] = [];
  const write = (chunk: string | Uint8Array, done?: () => void): boolean => {
    chunks.push(Buffer.from(chunk));
    done?.();
    return true;
  };
  Object.assign(stream, { write, isTTY });
  return { text: () => Buffer.concat(chunks).toString(), restore: () => void Object.assign(stream, before) };
}
