import { expect } from "chai";
import { describe, it } from "mocha";
import {
  peerRecordsNoticeFrom,
  rollbackCheckResponseFrom,
  rollbackMessageToWire,
} from "../../../../src/actors/transport/wire/rollback-message.ts";
import { CodecError } from "../../../../src/base/cbor/codec-error.ts";
import type { History } from "../../../../src/raft/rollback/record.ts";

const envelope = { from: "n1", to: "n2", term: 4 };
const head = [0, "n1", "n2", 4];
const term = { term: 3, token: 2 ** 46, firstIndex: 2 ** 40, previousTerm: 1 };
const history: History = { token: 7, committed: { term: 4, index: 2 ** 41 }, terms: [term], isAlone: true };

describe("a history on the wire", () => {
  it("ends a notice", () => {
    const notice = { kind: "peerRecordsNotice", durablePositions: [], history } as const;
    expect(peerRecordsNoticeFrom([...head, ...rollbackMessageToWire({ ...envelope, ...notice })])).to.deep.equal(
      notice,
    );
  });

  it("ends a response", () => {
    const id = { term: 2, index: 9 };
    const fields = {
      token: 1,
      hasLostData: false,
      durablePosition: id,
      recordedStart: null,
      last: id,
      committed: id,
      voters: [],
    };
    const response = { kind: "rollbackCheckResponse", ...fields, history } as const;
    expect(rollbackCheckResponseFrom([...head, ...rollbackMessageToWire({ ...envelope, ...response })])).to.deep.equal(
      response,
    );
  });

  it("is rejected with too many terms", () => {
    const terms = Array.from({ length: 257 }, () => term);
    const wire = rollbackMessageToWire({
      kind: "peerRecordsNotice",
      ...envelope,
      durablePositions: [],
      history: { ...history, terms },
    });
    expect(() => peerRecordsNoticeFrom([...head, ...wire])).to.throw(CodecError, "more than 256 terms");
  });
});
