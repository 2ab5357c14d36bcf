/**
 * @module
 * A LevelDB handle for a thread that may be terminated.
 *
 * classic-level 3 creates a LevelDB iterator, wraps it for JavaScript, and only then registers it for cleanup at thread
 * exit. The second step fails in a thread that is being terminated. That iterator can never be closed, so LevelDB aborts
 * the process when the database closes (`dummy_versions_` in version_set.cc).
 *
 * The public API has no single place where iterators are created, so this overrides `_iterator`. package.json therefore
 * pins `level` and `classic-level`, which implements it.
 *
 * Relies on an internal: abstract-level's `_iterator`. Tested in `test/integration/embedding/level-handles.test.ts`.
 */

import { Level } from "level";
import { uninterrupted } from "../../base/async/termination-latch.ts";

/** The method through which abstract-level creates all iterators, including key iterators. Its types omit it. */
interface IteratorSource {
  _iterator(options: unknown): unknown;
}

const inherited = Level.prototype as unknown as IteratorSource;

class Latched<Key, Value> extends Level<Key, Value> implements IteratorSource {
  _iterator(options: unknown): unknown {
    return uninterrupted(() => inherited._iterator.call(this, options));
  }
}

/** Has the type of `Level`, because the types of `level` do not accept a subclass with a further method in its place. */
export const LatchedLevel: typeof Level = Latched as unknown as typeof Level;
