/**
 * @module
 * The wire form of the rollback check's messages: the fields after `[kind, from, to, term]`. They are sent from cluster
 * version 2 on. From version 5 on, responses and notices end with a term history.
 */

import { CodecError } from "../../../base/cbor/codec-error.ts";
import type {
  PeerRecordsNotice,
  RollbackCheckRequest,
  RollbackCheckResponse,
  RollbackMessage,
} from "../../../raft/message.ts";
import type { History, ProcessStart } from "../../../raft/rollback/record.ts";
import { membersMax } from "../../../storage/format/configuration.ts";
import { booleanOf, incarnationOf, listOf, nodeIdOf, tupleOf, uintOf } from "../../../storage/format/field.ts";

/** More terms than any node stores in its history. */
const historyTermsMax = 256;

type WithoutEnvelope<Message> = Omit<Message, "from" | "to" | "term">;

export function rollbackMessageToWire(message: RollbackMessage): readonly unknown[] {
  switch (message.kind) {
    case "rollbackCheckRequest":
      return [
        message.lastIndex,
        startToWire(message.start),
        message.startsBefore.map(startToWire),
        message.isRolledBack,
      ];
    case "rollbackCheckResponse": {
      const { token, hasLostData, durablePosition, recordedStart, last, committed } = message;
      const voters = message.voters.map(({ nodeId, incarnation }) => [nodeId, incarnation]);
      return [
        token,
        hasLostData,
        durablePosition.term,
        durablePosition.index,
        startToWire(recordedStart),
        last.term,
        last.index,
        committed.term,
        committed.index,
        voters,
        ...historyToWire(message.history),
      ];
    }
    case "peerRecordsNotice":
      return [
        message.durablePositions.map(({ nodeId, incarnation, index }) => [nodeId, incarnation, index]),
        ...historyToWire(message.history),
      ];
  }
}

/**
 * Throws `CodecError` for anything that `rollbackMessageToWire` does not write, as do the response and notice parsers.
 */
export function rollbackCheckRequestFrom(wire: readonly unknown[]): WithoutEnvelope<RollbackCheckRequest> {
  const [, , , , lastIndex, start, startsBefore, isRolledBack] = tupleOf(wire, 8, "rollbackCheckRequest");
  return {
    kind: "rollbackCheckRequest",
    lastIndex: uintOf(lastIndex, "lastIndex"),
    start: startFrom(start) ?? { number: 0, token: 0 },
    startsBefore: membersOf(startsBefore, "startsBefore").flatMap((value) => startFrom(value) ?? []),
    isRolledBack: booleanOf(isRolledBack, "isSetBack"),
  };
}

export function rollbackCheckResponseFrom(wire: readonly unknown[]): WithoutEnvelope<RollbackCheckResponse> {
  const [, , , , token, hasLostData, durableTerm, durableIndex, recordedStart, lastTerm, lastIndex, ...more] = tupleOf(
    wire,
    wire.length > 14 ? 15 : 14,
    "rollbackCheckResponse",
  );
  const [committedTerm, committedIndex, voters, history] = more;
  return {
    kind: "rollbackCheckResponse",
    token: uintOf(token, "token"),
    hasLostData: booleanOf(hasLostData, "holdsLess"),
    durablePosition: { term: uintOf(durableTerm, "reach.term"), index: uintOf(durableIndex, "reach.index") },
    recordedStart: startFrom(recordedStart),
    last: { term: uintOf(lastTerm, "last.term"), index: uintOf(lastIndex, "last.index") },
    committed: {
      term: uintOf(committedTerm, "committed.term"),
      index: uintOf(committedIndex, "committed.index"),
    },
    voters: membersOf(voters, "voters").map((value) => {
      const [nodeId, incarnation] = tupleOf(value, 2, "voter");
      return { nodeId: nodeIdOf(nodeId, "voter id"), incarnation: incarnationOf(incarnation, "voter incarnation") };
    }),
    ...(wire.length > 14 ? { history: historyFrom(history) } : {}),
  };
}

export function peerRecordsNoticeFrom(wire: readonly unknown[]): WithoutEnvelope<PeerRecordsNotice> {
  const [, , , , value, history] = tupleOf(wire, wire.length > 5 ? 6 : 5, "peerRecordsNotice");
  const durablePositions = membersOf(value, "reaches").map((row) => {
    const [nodeId, incarnation, index] = tupleOf(row, 3, "reach");
    return {
      nodeId: nodeIdOf(nodeId, "reach id"),
      incarnation: incarnationOf(incarnation, "reach incarnation"),
      index: uintOf(index, "reach index"),
    };
  });
  return { kind: "peerRecordsNotice", durablePositions, ...(wire.length > 5 ? { history: historyFrom(history) } : {}) };
}

/** The optional last field: a list of one item, or an empty list. */
function historyToWire(history: History | undefined): readonly unknown[] {
  if (history === undefined) return [];
  const terms = history.terms.map(({ term, token, firstIndex, previousTerm }) => [
    term,
    token,
    firstIndex,
    previousTerm,
  ]);
  return [[history.token, history.committed.term, history.committed.index, terms, history.isAlone]];
}

function historyFrom(value: unknown): History {
  const [ownToken, committedTerm, committedIndex, list, isAlone] = tupleOf(value, 5, "history");
  const rows = listOf(list, "history terms");
  if (rows.length > historyTermsMax) throw new CodecError(`a history of more than ${historyTermsMax} terms`, 0);
  return {
    token: uintOf(ownToken, "history token"),
    committed: { term: uintOf(committedTerm, "history term"), index: uintOf(committedIndex, "history index") },
    isAlone: booleanOf(isAlone, "history isAlone"),
    terms: rows.map((row) => {
      const [term, token, firstIndex, previousTerm] = tupleOf(row, 4, "committed term");
      return {
        term: uintOf(term, "committed term"),
        token: uintOf(token, "committed term token"),
        firstIndex: uintOf(firstIndex, "firstIndex"),
        previousTerm: uintOf(previousTerm, "previousTerm"),
      };
    }),
  };
}

function membersOf(value: unknown, name: string): readonly unknown[] {
  const list = listOf(value, name);
  if (list.length > membersMax) throw new CodecError(`${name} of more than ${membersMax} members`, 0);
  return list;
}

/** Start numbers begin at 1, so 0 encodes null. */
function startToWire(start: ProcessStart | null): readonly [number: number, token: number] {
  return start === null ? [0, 0] : [start.number, start.token];
}

function startFrom(value: unknown): ProcessStart | null {
  const [number, token] = tupleOf(value, 2, "start");
  const start = { number: uintOf(number, "start number"), token: uintOf(token, "start token") };
  return start.number === 0 ? null : start;
}
