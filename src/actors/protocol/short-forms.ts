/**
 * @module
 * Encodes the messages that every write or read causes as CBOR arrays: a code, then the fields in order. As maps, their
 * field names would cost more to encode and decode than their values. All other messages are sent unchanged.
 *
 * Only threads of one process see these codes, so they may change with any release.
 */

import type { IngressToRaft, RaftToIngress, Relayed } from "./ingress-raft.ts";
import type { LogToRaft, RaftToLog } from "./raft-log.ts";
import type { RaftToStore } from "./raft-store.ts";
import type { StoreToIngress } from "./store-ingress.ts";

type Message = Relayed | IngressToRaft | RaftToIngress | RaftToLog | LogToRaft | RaftToStore | StoreToIngress;
type MessageOf<Kind> = Extract<Message, { readonly kind: Kind }>;

interface ShortForm {
  readonly kind: string;
  pack(message: unknown, code: number): unknown;
  unpack(items: unknown): unknown;
}

/** The types make it a compile error to omit a field in either direction. */
function shortForm<Kind extends Message["kind"], const Items extends readonly [number, ...unknown[]]>(
  kind: Kind,
  pack: (message: MessageOf<Kind>, code: number) => Items,
  unpack: (items: Items) => Required<MessageOf<Kind>>,
): ShortForm {
  return { kind, pack, unpack };
}

/** Indexed by code. */
const forms: readonly ShortForm[] = [
  shortForm(
    "propose",
    ({ proposalId, commands }, code) => [code, proposalId, commands],
    (items) => ({ kind: "propose", proposalId: items[1], commands: items[2] }),
  ),
  shortForm(
    "proposalAccepted",
    ({ proposalId, term }, code) => [code, proposalId, term],
    (items) => ({ kind: "proposalAccepted", proposalId: items[1], term: items[2] }),
  ),
  shortForm(
    "relayed",
    ({ peer, bytes }, code) => [code, peer, bytes],
    (items) => ({ kind: "relayed", peer: items[1], bytes: items[2] }),
  ),
  shortForm(
    "append",
    ({ writeId, term, lastIndex, hardState, firstIndex, entries }, code) => [
      code,
      writeId,
      term,
      lastIndex,
      hardState,
      firstIndex,
      entries,
    ],
    (items) => ({
      kind: "append",
      writeId: items[1],
      term: items[2],
      lastIndex: items[3],
      hardState: items[4],
      firstIndex: items[5],
      entries: items[6],
    }),
  ),
  shortForm(
    "persisted",
    ({ writeId, term, lastIndex }, code) => [code, writeId, term, lastIndex],
    (items) => ({ kind: "persisted", writeId: items[1], term: items[2], lastIndex: items[3] }),
  ),
  shortForm(
    "apply",
    ({ firstIndex, entries, configurations, awaited }, code) => [code, firstIndex, entries, configurations, awaited],
    (items) => ({
      kind: "apply",
      firstIndex: items[1],
      entries: items[2],
      configurations: items[3],
      awaited: items[4],
    }),
  ),
  shortForm(
    "batchApplied",
    ({ appliedIndex, appliedTerm, revision, results, changes }, code) => [
      code,
      appliedIndex,
      appliedTerm,
      revision,
      results,
      changes,
    ],
    (items) => ({
      kind: "batchApplied",
      appliedIndex: items[1],
      appliedTerm: items[2],
      revision: items[3],
      results: items[4],
      changes: items[5],
    }),
  ),
  shortForm(
    "readIndex",
    ({ readId }, code) => [code, readId],
    (items) => ({ kind: "readIndex", readId: items[1] }),
  ),
  shortForm(
    "readGranted",
    ({ readId, readIndex }, code) => [code, readId, readIndex],
    (items) => ({ kind: "readGranted", readId: items[1], readIndex: items[2] }),
  ),
];

const codes: ReadonlyMap<string, number> = new Map(forms.map(({ kind }, code) => [kind, code]));

/** The `MessageForms` for the channels between actors. */
export const shortForms = {
  pack(message: unknown): unknown {
    const code = codes.get((message as Message).kind);
    return code === undefined ? message : forms[code]?.pack(message, code);
  },
  unpack(packed: unknown): unknown {
    return Array.isArray(packed) ? forms[packed[0]]?.unpack(packed) : packed;
  },
};
