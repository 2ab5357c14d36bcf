/**
 * @module
 * What keeps optimized code while a thread rests.
 *
 * V8 optimizes a function for the shapes of the objects that it has seen, and holds these shapes only weakly. A full
 * collection that finds no object of a shape drops the shape, and all code that was compiled for it. That can happen in any
 * rest to whatever lives only for a turn, unless a plain object literal makes it. One object that is never released keeps
 * its shape.
 */

import { executionAsyncResource } from "node:async_hooks";
import { serialize } from "node:v8";
import { CborReader } from "../../base/cbor/cbor-reader.ts";
import { CborWriter } from "../../base/cbor/cbor-writer.ts";
import { decode } from "../../base/cbor/codec.ts";

const kept: object[] = [];

/** For the rest of the thread's life, with all that they refer to: so they have to be empty. */
export function keepShapesOf(...samples: readonly object[]): void {
  kept.push(...samples);
}

/** Of what every actor makes in its turns. To be called once, as a thread begins. */
export function keepCommonShapes(): void {
  void keepTickShape();
  // cbor-x adds a field to the bytes that it decodes.
  const decoded = new Uint8Array(1);
  decode(decoded);
  keepShapesOf(
    decoded,
    // A Buffer that native code has made, as LevelDB and sockets do, has a shape of its own.
    serialize(null),
    new CborReader(decoded),
    new CborWriter(0),
    setImmediate(() => undefined),
  );
}

/**
 * Resolves with the tick that is kept. Node makes an object with computed keys for each `process.nextTick`. Once their
 * shape was dropped, V8 calls its runtime for each of these keys, for the rest of the thread's life. A tick then takes 290 ns
 * instead of 70, and a request has seven.
 */
export function keepTickShape(): Promise<object> {
  return new Promise((resolve) => {
    process.nextTick(() => {
      // In a tick, that is the tick itself.
      const tick = executionAsyncResource();
      keepShapesOf(tick);
      resolve(tick);
    });
  });
}
