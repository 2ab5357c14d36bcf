/**
 * @module
 * The wire form of the rollback check's messages: the fields after `[kind, from, to, term]`. They are sent from cluster
 * version 2 on. From version 5 on, responses and notices end with a term history.
 */

import { CodecError } from "../../../base/cbor/codec-error.ts";
import type { WitnessMessage, WitnessNotice, WitnessRequest, WitnessResponse } from "../../../raft/message.ts";
import type { History, Start } from "../../../raft/rollback/record.ts";
import { membersMax } from "../../../storage/format/configuration.ts";
import { booleanOf, incarnationOf, listOf, nodeIdOf, tupleOf, wholeOf } from "../../../storage/format/field.ts";

/** More terms than any node stores in its history. */
const historyTermsMax = 256;

type WithoutEnvelope<Message> = Omit<Message, "from" | "to" | "term">;

export function witnessToWire(message: WitnessMessage): readonly unknown[] {
  switch (message.kind) {
    case "witnessRequest":
      return [message.lastIndex, startToWire(message.start), message.startsBefore.map(startToWire), message.isSetBack];
    case "witnessResponse": {
      const { token, holdsLess, reach, startKnown, last, committed } = message;
      const voters = message.voters.map(({ nodeId, incarnation }) => [nodeId, incarnation]);
      return [
        token,
        holdsLess,
        reach.term,
        reach.index,
        startToWire(startKnown),
        last.term,
        last.index,
        committed.term,
        committed.index,
        voters,
        ...historyToWire(message.history),
      ];
    }
    case "witnessNotice":
      return [
        message.reaches.map(({ nodeId, incarnation, index }) => [nodeId, incarnation, index]),
        ...historyToWire(message.history),
      ];
  }
}

/**
 * Throws `CodecError` for anything that `rollbackMessageToWire` does not write, as do the response and notice parsers.
 */
export function witnessRequestFrom(wire: readonly unknown[]): WithoutEnvelope<WitnessRequest> {
  const [, , , , lastIndex, start, startsBefore, isSetBack] = tupleOf(wire, 8, "witnessRequest");
  return {
    kind: "witnessRequest",
    lastIndex: wholeOf(lastIndex, "lastIndex"),
    start: startFrom(start) ?? { number: 0, token: 0 },
    startsBefore: membersOf(startsBefore, "startsBefore").flatMap((value) => startFrom(value) ?? []),
    isSetBack: booleanOf(isSetBack, "isSetBack"),
  };
}

export function witnessResponseFrom(wire: readonly unknown[]): WithoutEnvelope<WitnessResponse> {
  const [, , , , token, holdsLess, reachTerm, reachIndex, startKnown, lastTerm, lastIndex, ...more] = tupleOf(
    wire,
    wire.length > 14 ? 15 : 14,
    "witnessResponse",
  );
  const [committedTerm, committedIndex, voters, history] = more;
  return {
    kind: "witnessResponse",
    token: wholeOf(token, "token"),
    holdsLess: booleanOf(holdsLess, "holdsLess"),
    reach: { term: wholeOf(reachTerm, "reach.term"), index: wholeOf(reachIndex, "reach.index") },
    startKnown: startFrom(startKnown),
    last: { term: wholeOf(lastTerm, "last.term"), index: wholeOf(lastIndex, "last.index") },
    committed: {
      term: wholeOf(committedTerm, "committed.term"),
      index: wholeOf(committedIndex, "committed.index"),
    },
    voters: membersOf(voters, "voters").map((value) => {
      const [nodeId, incarnation] = tupleOf(value, 2, "voter");
      return { nodeId: nodeIdOf(nodeId, "voter id"), incarnation: incarnationOf(incarnation, "voter incarnation") };
    }),
    ...(wire.length > 14 ? { history: historyFrom(history) } : {}),
  };
}

export function witnessNoticeFrom(wire: readonly unknown[]): WithoutEnvelope<WitnessNotice> {
  const [, , , , value, history] = tupleOf(wire, wire.length > 5 ? 6 : 5, "witnessNotice");
  const reaches = membersOf(value, "reaches").map((row) => {
    const [nodeId, incarnation, index] = tupleOf(row, 3, "reach");
    return {
      nodeId: nodeIdOf(nodeId, "reach id"),
      incarnation: incarnationOf(incarnation, "reach incarnation"),
      index: wholeOf(index, "reach index"),
    };
  });
  return { kind: "witnessNotice", reaches, ...(wire.length > 5 ? { history: historyFrom(history) } : {}) };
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
    token: wholeOf(ownToken, "history token"),
    committed: { term: wholeOf(committedTerm, "history term"), index: wholeOf(committedIndex, "history index") },
    isAlone: booleanOf(isAlone, "history isAlone"),
    terms: rows.map((row) => {
      const [term, token, firstIndex, previousTerm] = tupleOf(row, 4, "committed term");
      return {
        term: wholeOf(term, "committed term"),
        token: wholeOf(token, "committed term token"),
        firstIndex: wholeOf(firstIndex, "firstIndex"),
        previousTerm: wholeOf(previousTerm, "previousTerm"),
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
function startToWire(start: Start | null): readonly [number: number, token: number] {
  return start === null ? [0, 0] : [start.number, start.token];
}

function startFrom(value: unknown): Start | null {
  const [number, token] = tupleOf(value, 2, "start");
  const start = { number: wholeOf(number, "start number"), token: wholeOf(token, "start token") };
  return start.number === 0 ? null : start;
}
