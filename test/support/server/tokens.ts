/**
 * @module
 * Creates tokens on a fake node without a request.
 */

import { createHash } from "node:crypto";
import { encode } from "../../../src/base/cbor/codec.ts";
import type { Permissions } from "../../../src/kv/permission.ts";
import { tokenToWire } from "../../../src/kv/token.ts";
import type { SendOptions } from "./client.ts";
import type { FakeNode } from "./fake-node.ts";

export interface TestPermissions extends Partial<Pick<Permissions, "observe" | "admin">> {
  readonly read?: readonly string[];
  readonly write?: readonly string[];
}

/** Returns request options that carry the token. The node knows the token once it has served another request. */
export function addToken(node: FakeNode, name: string, rights: TestPermissions, endsAtMs = 0): SendOptions {
  const hash = createHash("sha256").update(`secret-${name}`).digest();
  const token = { hash, endsAtMs, permissions: rightsOf(rights) };
  node.applyMetadata({ space: "tokens", name: Buffer.from(name), value: encode(tokenToWire(token)), expected: "any" });
  return { headers: { authorization: `Bearer secret-${name}` } };
}

export function revokeToken(node: FakeNode, name: string): void {
  node.applyMetadata({ space: "tokens", name: Buffer.from(name), value: null, expected: "any" });
}

export function rightsOf({ read = [], write = [], observe = false, admin = false }: TestPermissions): Permissions {
  return { read: read.map((each) => Buffer.from(each)), write: write.map((each) => Buffer.from(each)), observe, admin };
}
