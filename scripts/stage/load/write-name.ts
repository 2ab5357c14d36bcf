/**
 * @module
 * What makes a write of an experiment the same write again: an Idempotency-Key of its own, or a number in a session that
 * several clients share.
 */

import { randomUUID } from "node:crypto";
import { WriteSession } from "../../../src/client/call/write-names.ts";

export interface WriteName {
  /** The header fields of each attempt. */
  readonly fields: () => Readonly<Record<string, string>>;
  /** Called when the write is not sent again. */
  readonly settle: () => void;
}

export type NameWrite = () => Promise<WriteName>;

export function nameByKey(): Promise<WriteName> {
  const key = randomUUID();
  return Promise.resolve({ fields: () => ({ "idempotency-key": key }), settle: () => undefined });
}

/** Numbers the writes of one session; `open` gives its id, and is called once. */
export function numberIn(open: () => Promise<string>): NameWrite {
  let opening: Promise<WriteSession> | undefined;
  return async () => {
    opening ??= open().then((id) => new WriteSession(id));
    const session = await opening;
    const number = session.take();
    return {
      fields: () => ({ "balsa-session": session.placeOf(number) }),
      settle: () => session.settle(number),
    };
  };
}
