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
import {
  parseBooleanField,
  parseIncarnation,
  parseListField,
  parseNodeId,
  parseTuple,
  parseUint,
} from "../../../storage/format/field.ts";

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
  const [, , , , lastIndex, start, startsBefore, isRolledBack] = parseTuple(wire, 8, "rollbackCheckRequest");
  return {
    kind: "rollbackCheckRequest",
    lastIndex: parseUint(lastIndex, "lastIndex"),
    start: startFrom(start) ?? { number: 0, token: 0 },
    startsBefore: membersOf(startsBefore, "startsBefore").flatMap((value) => startFrom(value) ?? []),
    isRolledBack: parseBooleanField(isRolledBack, "isSetBack"),
  };
}

export function rollbackCheckResponseFrom(wire: readonly unknown[]): WithoutEnvelope<RollbackCheckResponse> {
  const [, , , , token, hasLostData, durableTerm, durableIndex, recordedStart, lastTerm, lastIndex, ...more] =
    parseTuple(wire, wire.length > 14 ? 15 : 14, "rollbackCheckResponse");
  const [committedTerm, committedIndex, voters, history] = more;
  return {
    kind: "rollbackCheckResponse",
    token: parseUint(token, "token"),
    hasLostData: parseBooleanField(hasLostData, "holdsLess"),
    durablePosition: { term: parseUint(durableTerm, "reach.term"), index: parseUint(durableIndex, "reach.index") },
    recordedStart: startFrom(recordedStart),
    last: { term: parseUint(lastTerm, "last.term"), index: parseUint(lastIndex, "last.index") },
    committed: {
      term: parseUint(committedTerm, "committed.term"),
      index: parseUint(committedIndex, "committed.index"),
    },
    voters: membersOf(voters, "voters").map((value) => {
      const [nodeId, incarnation] = parseTuple(value, 2, "voter");
      return {
        nodeId: parseNodeId(nodeId, "voter id"),
        incarnation: parseIncarnation(incarnation, "voter incarnation"),
      };
    }),
    ...(wire.length > 14 ? { history: historyFrom(history) } : {}),
  };
}

export function peerRecordsNoticeFrom(wire: readonly unknown[]): WithoutEnvelope<PeerRecordsNotice> {
  const [, , , , value, history] = parseTuple(wire, wire.length > 5 ? 6 : 5, "peerRecordsNotice");
  const durablePositions = membersOf(value, "reaches").map((row) => {
    const [nodeId, incarnation, index] = parseTuple(row, 3, "reach");
    return {
      nodeId: parseNodeId(nodeId, "reach id"),
      incarnation: parseIncarnation(incarnation, "reach incarnation"),
      index: parseUint(index, "reach index"),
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
  const [ownToken, committedTerm, committedIndex, list, isAlone] = parseTuple(value, 5, "history");
  const rows = parseListField(list, "history terms");
  if (rows.length > historyTermsMax) throw new CodecError(`a history of more than ${historyTermsMax} terms`, 0);
  return {
    token: parseUint(ownToken, "history token"),
    committed: { term: parseUint(committedTerm, "history term"), index: parseUint(committedIndex, "history index") },
    isAlone: parseBooleanField(isAlone, "history isAlone"),
    terms: rows.map((row) => {
      const [term, token, firstIndex, previousTerm] = parseTuple(row, 4, "committed term");
      return {
        term: parseUint(term, "committed term"),
        token: parseUint(token, "committed term token"),
        firstIndex: parseUint(firstIndex, "firstIndex"),
        previousTerm: parseUint(previousTerm, "previousTerm"),
      };
    }),
  };
}

function membersOf(value: unknown, name: string): readonly unknown[] {
  const list = parseListField(value, name);
  if (list.length > membersMax) throw new CodecError(`${name} of more than ${membersMax} members`, 0);
  return list;
}

/** Start numbers begin at 1, so 0 encodes null. */
function startToWire(start: ProcessStart | null): readonly [number: number, token: number] {
  return start === null ? [0, 0] : [start.number, start.token];
}

function startFrom(value: unknown): ProcessStart | null {
  const [number, token] = parseTuple(value, 2, "start");
  const start = { number: parseUint(number, "start number"), token: parseUint(token, "start token") };
  return start.number === 0 ? null : start;
}
