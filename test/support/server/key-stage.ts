/**
 * @module
 * A fake node and its client for each test, with keys as latin1 text, so that a string can hold any bytes.
 */

import { expect } from "chai";
import { afterEach, beforeEach } from "mocha";
import { BalsaClient } from "../../../src/client/balsa-client.ts";
import type { Operation } from "../../../src/kv/command.ts";
import { FakeNode } from "./fake-node.ts";

export const bytes = (text: string): Uint8Array => Uint8Array.from(Buffer.from(text, "latin1"));
export const latin1 = (key: Uint8Array): string => Buffer.from(key).toString("latin1");

export class KeyStage {
  node!: FakeNode;
  client!: BalsaClient;
  url = "";
  #sequence = 0;

  constructor(...options: Parameters<typeof FakeNode.start>) {
    beforeEach(async () => {
      this.node = await FakeNode.start(...options);
      this.url = `http://127.0.0.1:${this.node.port}`;
      this.client = new BalsaClient({ endpoints: [this.url] });
    });
    afterEach(async () => {
      this.client.close();
      await this.node.stop();
      expect([this.node.view.openViews, this.node.failures]).to.deep.equal([0, []]);
    });
  }

  /** Changes the state at once, and returns its revision. */
  apply(operation: Operation): number {
    const { revision } = this.node.view.apply({ origin: 1, sequence: ++this.#sequence, operation });
    this.node.counters.set("revisionApplied", revision);
    return revision;
  }

  put(keys: readonly string[], value = "v"): number {
    return this.apply({ kind: "putAll", pairs: keys.map((key) => ({ key: bytes(key), value: bytes(value) })) });
  }
}
