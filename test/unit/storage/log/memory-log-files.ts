/**
 * @module
 * The files of a log in memory. Closing keeps them, so that they can be opened again.
 */

import type { LogFiles } from "../../../../src/storage/log/log-files.ts";

export class MemoryLogFiles implements LogFiles {
  readonly location: string = "memory";
  /** By name. */
  readonly files: Map<string, Buffer> = new Map();

  /** An independent copy: later writes do not affect it. */
  copy(): MemoryLogFiles {
    const copy = new MemoryLogFiles();
    for (const [name, bytes] of this.files) copy.files.set(name, Buffer.from(bytes));
    return copy;
  }

  open(): Promise<readonly string[]> {
    return Promise.resolve([...this.files.keys()]);
  }

  size(name: string): number {
    return this.file(name).byteLength;
  }

  read(name: string, position: number, into: Buffer): number {
    return this.file(name).copy(into, 0, position);
  }

  create(name: string, bytes: number): Promise<void> {
    this.files.set(name, Buffer.alloc(bytes));
    return Promise.resolve();
  }

  write(name: string, position: number, bytes: Buffer): Promise<void> {
    const file = this.file(name);
    if (position + bytes.byteLength > file.byteLength) throw new RangeError(`${name} would grow`);
    file.set(bytes, position);
    return Promise.resolve();
  }

  rename(from: string, to: string): Promise<void> {
    this.files.set(to, this.file(from));
    this.files.delete(from);
    return Promise.resolve();
  }

  remove(name: string): Promise<void> {
    this.files.delete(name);
    return Promise.resolve();
  }

  close(): void {}

  file(name: string): Buffer {
    const file = this.files.get(name);
    if (file === undefined) throw new RangeError(`there is no ${name}`);
    return file;
  }
}
