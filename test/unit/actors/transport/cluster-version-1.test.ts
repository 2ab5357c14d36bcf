/**
 * @module
 * At cluster version 1, everything that other nodes read is encoded as commit 2e3d62e encodes it.
 */

import { createHash } from "node:crypto";
import { crc32 } from "node:zlib";
import { expect } from "chai";
import { describe, it } from "mocha";
import { encodeFrame } from "../../../../src/actors/transport/wire/frame.ts";
import { peerMessageToWire } from "../../../../src/actors/transport/wire/message-parser.ts";
import { encode } from "../../../../src/base/cbor/codec.ts";
import { configurationRow } from "../../../../src/kv/machine/machine.ts";
import { applyChange } from "../../../../src/raft/members/configuration.ts";
import type { Message } from "../../../../src/raft/message.ts";
import { isRollbackMessage } from "../../../../src/raft/rollback/rollback-check.ts";
import { type Configuration, emptyConfiguration, type SnapshotMetadata } from "../../../../src/raft/types.ts";
import { packEntry } from "../../../../src/storage/format/entries.ts";
import { firstLink, sealRecord } from "../../../../src/storage/log/record.ts";
import { encodeHead } from "../../../../src/storage/snapshot/format.ts";
import { member, sampleEntries, sampleMessages, sampleServices } from "./sample.ts";

const laterKinds = [
  "membersRequest",
  "membersResponse",
  "applyReport",
  "awaitNotice",
  "clockReport",
  "relay",
  "expireRequest",
  "expireResponse",
];

/** Three voters and a learner, after the core has applied one removal and one address change. */
function configurationAfterChanges(): Configuration {
  let configuration = emptyConfiguration;
  for (const step of [
    ...[1, 2, 3, 4].map((at) => ({ kind: "addVoter", nodeId: `n${at}`, member: member(at) }) as const),
    { kind: "addLearner", nodeId: "n5", member: member(5, "learner") },
    { kind: "remove", nodeId: "n1" },
    { kind: "update", nodeId: "n2", member: member(22) },
  ] as const) {
    configuration = applyChange(configuration, { steps: [step], transition: "auto" });
  }
  return configuration;
}

const configuration = configurationAfterChanges();
const start = { index: 7, term: 3, time: 0 };
const snapshot: SnapshotMetadata = { lastIncludedIndex: 7, lastIncludedTerm: 3, lastIncludedTime: 0, configuration };
const meta = {
  appliedIndex: 7,
  appliedTerm: 3,
  time: 2 ** 40,
  revision: 5,
  stateHash: 2 ** 47,
  batch: 4,
  historyBytes: 100,
  historyFrom: 1,
  compactedRevision: 2,
  termStartTime: 9,
  leases: 1,
  idempotencyFrom: 1,
  idempotencyEnd: 3,
  idempotencyBytes: 200,
};

/** What is written, and the SHA-256 of what 2e3d62e writes there. */
const formats: readonly (readonly [what: string, written: Uint8Array, sha256: string])[] = [
  [
    "records of the log",
    sealRecord(firstLink(start), sampleEntries.map(packEntry)),
    "9b37a2a587710064b0fb2e84555b5d3509d3c6a86a2acf55ab3f5e6b081b229e",
  ],
  [
    "the configuration in the state",
    configurationRow(encode(configuration), crc32).value ?? new Uint8Array(0),
    "08c6f96aa1133ab88e4dc1eb531e79103dc90a93bd3f0a0969cc618a6e0d9add",
  ],
  [
    "the head of a snapshot",
    encodeHead({ metadata: snapshot, meta }),
    "10775c4aa6d2aa92eb493ed8469fe2062390649a2a10d892efbeb63fa7bb77ee",
  ],
  [
    "messages to peers",
    encodeFrame([
      ...messagesOfVersion1(sampleMessages("n1", "n2")).map((message) =>
        peerMessageToWire({ kind: "core", message, entries: undefined }),
      ),
      ...sampleServices
        .filter(({ kind }) => !laterKinds.includes(kind))
        .map((message) => peerMessageToWire({ kind: "service", message })),
    ]),
    "cca3ab4956f0b110a6258914ffd5fe1d0ef523cbf2aac5ae5820b5858a99c290",
  ],
  [
    "the offer of a snapshot",
    encodeFrame([offer(snapshot)]),
    "23578a3df8d9356666f417138b68957a426e7f706e490bf42f90dce5a1a5fa69",
  ],
];

/** Omits the messages about peer records, which exist from cluster version 2 on. */
function messagesOfVersion1(messages: readonly Message[]): readonly Message[] {
  return messages.filter((message) => !isRollbackMessage(message));
}

function offer(offered: SnapshotMetadata): unknown {
  const message = { kind: "installSnapshotRequest", from: "n1", to: "n2", term: 4, snapshot: offered } as const;
  return peerMessageToWire({ kind: "core", message, entries: undefined });
}

describe("a cluster at version 1", () => {
  for (const [what, written, sha256] of formats) {
    it(`writes ${what} as 2e3d62e does`, () => {
      expect(createHash("sha256").update(written).digest("hex")).to.equal(sha256);
    });
  }
});
