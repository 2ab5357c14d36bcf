/**
 * @module
 * One node and a temporary directory for the tests of the commands for folders.
 */

import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { expect } from "chai";
import { after, before, beforeEach } from "mocha";
import type { BalsaClient } from "../../../src/client/index.ts";
import { type BalsaNode, startNode } from "../../../src/index.ts";
import { collect } from "../streams.ts";
import { callCli } from "./call-cli.ts";

export type Values = Readonly<Record<string, string>>;

export interface Ran {
  readonly code: number | null;
  readonly out: string;
  readonly err: string;
}

export class FolderStage {
  node!: BalsaNode;
  #root = "";
  #paths = 0;

  /** Starts the node for the current `describe`, and empties it before each test. */
  constructor(options: Parameters<typeof startNode>[0] = {}) {
    before(async () => {
      this.#root = mkdtempSync(join(tmpdir(), "balsa-folders-"));
      this.node = await startNode(options);
      await this.node.ready();
    });
    beforeEach(() => this.client.deleteRange({ prefix: "" }));
    after(async () => {
      await this.node.close();
      rmSync(this.#root, { recursive: true });
    });
  }

  get client(): BalsaClient {
    return this.node.client;
  }

  async run(args: readonly string[], options: Parameters<typeof callCli>[1] = {}): Promise<Ran> {
    const env = { BALSA_ENDPOINTS: this.node.httpUrl, BALSA_TIMEOUT_MS: "60000", NO_COLOR: "1", ...options.env };
    const { code, stdout, stderr } = await callCli(args, { ...options, env });
    return { code, out: String(stdout), err: stderr };
  }

  /** Writes the keys in one revision, and returns it. */
  async put(values: Values): Promise<number> {
    const response = await fetch(`${this.node.httpUrl}/key`, { method: "POST", body: JSON.stringify(values) });
    expect(response.status).to.equal(200);
    return ((await response.json()) as { revision: number }).revision;
  }

  async state(prefix = ""): Promise<Values> {
    const items = await collect(this.client.list({ prefix }));
    return Object.fromEntries(items.map(({ key, value }) => [Buffer.from(key), String(Buffer.from(value))]));
  }

  async revision(): Promise<number> {
    return (await this.client.keysPage({ prefix: "" }, { limit: 1 })).revision;
  }

  /** A path that does not exist yet. */
  newPath(): string {
    return join(this.#root, String(++this.#paths));
  }

  directoryWith(files: Readonly<Record<string, string | Uint8Array>>): string {
    const directory = this.newPath();
    mkdirSync(directory);
    for (const [name, content] of Object.entries(files)) {
      mkdirSync(dirname(join(directory, name)), { recursive: true });
      writeFileSync(join(directory, name), content);
    }
    return directory;
  }
}

export function numbered(prefix: string, count: number, value = "v"): Values {
  return Object.fromEntries(Array.from({ length: count }, (_, at) => [`${prefix}${10_000 + at}`, value]));
}
