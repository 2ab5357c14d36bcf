/**
 * @module
 * A LevelDB handle for a thread that may be terminated.
 *
 * classic-level 3 first makes an iterator of LevelDB, then wraps it for JavaScript, and only then notes it for the end of the
 * thread. Node.js refuses the second step to a thread that is being terminated. Nobody can close that iterator, and LevelDB
 * aborts the process when it is closed itself (`dummy_versions_` in version_set.cc).
 *
 * The public API has no single place where iterators are created, so this overrides `_iterator`. package.json therefore pins
 * `level` and `classic-level`, which implements it. level-handles.test.ts fails if the override has no effect.
 */

import { Level } from "level";
import { uninterrupted } from "../../base/async/termination-latch.ts";

/** The method through which abstract-level creates all iterators, including key iterators. Its types omit it. */
interface IteratorSource {
  _iterator(options: unknown): unknown;
}

const inherited = Level.prototype as unknown as IteratorSource;

export class LatchedLevel<Key, Value> extends Level<Key, Value> implements IteratorSource {
  _iterator(options: unknown): unknown {
    return uninterrupted(() => inherited._iterator.call(this, options));
  }
}
