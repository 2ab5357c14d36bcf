/**
 * @module
 * An interval tree that finds the ranges containing a key. It is a treap: a search tree by range start, balanced by
 * random priorities. Each node stores the greatest range end in its subtree.
 */

import { compareBytes, type KeyRange } from "../../../kv/rows/keys.ts";
import { isInRange } from "../../../kv/transaction.ts";
import { compareEnds } from "../ranges/counts.ts";

interface Node<Value> {
  readonly range: KeyRange;
  /** All values that were added with this range. */
  readonly values: Set<Value>;
  readonly priority: number;
  left: Node<Value> | null;
  right: Node<Value> | null;
  /** The greatest range end in this subtree; null for unbounded. */
  maxEnd: Uint8Array | null;
}

type Subtree<Value> = Node<Value> | null;

/** Each operation takes time logarithmic in the number of distinct ranges, plus the cost of its results. */
export class RangeTree<Value> {
  #root: Subtree<Value> = null;

  add(range: KeyRange, value: Value): void {
    const found = this.#find(range);
    if (found !== null) {
      found.values.add(value);
      return;
    }
    const values = new Set([value]);
    const node: Node<Value> = { range, values, priority: Math.random(), left: null, right: null, maxEnd: range.to };
    const [below, above] = split(this.#root, range);
    this.#root = merge(merge(below, node), above);
  }

  remove(range: KeyRange, value: Value): void {
    const found = this.#find(range);
    if (found === null) return;
    found.values.delete(value);
    if (found.values.size === 0) this.#root = without(this.#root, range);
  }

  /** Appends the values of every range that contains the key, in no particular order. */
  collect(key: Uint8Array, into: Value[]): void {
    collect(this.#root, key, into);
  }

  /** Whether any range contains the key. */
  contains(key: Uint8Array): boolean {
    return contains(this.#root, key);
  }

  #find(range: KeyRange): Subtree<Value> {
    let node = this.#root;
    while (node !== null) {
      const order = compareRanges(range, node.range);
      if (order === 0) return node;
      node = order < 0 ? node.left : node.right;
    }
    return null;
  }
}

function collect<Value>(node: Subtree<Value>, key: Uint8Array, into: Value[]): void {
  if (node === null || (node.maxEnd !== null && compareBytes(key, node.maxEnd) >= 0)) return;
  collect(node.left, key, into);
  if (compareBytes(key, node.range.from) < 0) return;
  if (isInRange(key, node.range)) for (const value of node.values) into.push(value);
  collect(node.right, key, into);
}

function contains<Value>(node: Subtree<Value>, key: Uint8Array): boolean {
  if (node === null || (node.maxEnd !== null && compareBytes(key, node.maxEnd) >= 0)) return false;
  if (contains(node.left, key)) return true;
  if (compareBytes(key, node.range.from) < 0) return false;
  return isInRange(key, node.range) || contains(node.right, key);
}

/** Splits the subtree into the ranges below `at`, and the rest. */
function split<Value>(node: Subtree<Value>, at: KeyRange): [Subtree<Value>, Subtree<Value>] {
  if (node === null) return [null, null];
  if (compareRanges(node.range, at) < 0) {
    const [below, rest] = split(node.right, at);
    node.right = below;
    return [updateMaxEnd(node), rest];
  }
  const [below, rest] = split(node.left, at);
  node.left = rest;
  return [below, updateMaxEnd(node)];
}

/** Everything in `below` is below everything in `above`. */
function merge<Value>(below: Subtree<Value>, above: Subtree<Value>): Subtree<Value> {
  if (below === null) return above;
  if (above === null) return below;
  if (below.priority > above.priority) {
    below.right = merge(below.right, above);
    return updateMaxEnd(below);
  }
  above.left = merge(below, above.left);
  return updateMaxEnd(above);
}

function without<Value>(node: Subtree<Value>, range: KeyRange): Subtree<Value> {
  if (node === null) return null;
  const order = compareRanges(range, node.range);
  if (order === 0) return merge(node.left, node.right);
  if (order < 0) node.left = without(node.left, range);
  else node.right = without(node.right, range);
  return updateMaxEnd(node);
}

function updateMaxEnd<Value>(node: Node<Value>): Node<Value> {
  let maxEnd = node.range.to;
  for (const child of [node.left, node.right])
    if (child !== null && compareEnds(child.maxEnd, maxEnd) > 0) maxEnd = child.maxEnd;
  node.maxEnd = maxEnd;
  return node;
}

/** Orders by start, then by end. */
function compareRanges(one: KeyRange, other: KeyRange): number {
  return compareBytes(one.from, other.from) || compareEnds(one.to, other.to);
}
