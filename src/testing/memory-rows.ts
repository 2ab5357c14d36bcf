/**
 * @module
 * The state's rows in memory, in an immutable treap. A write copies one path of the tree, so a read view costs nothing.
 */

import type { ReadableRows } from "../actors/store/reads.ts";
import { keyName } from "../kv/rows/keys.ts";
import type { Row, RowChanges, RowReader, Scan } from "../kv/rows/row.ts";
import type { ScannedRows, ScatteredScan } from "../storage/state/scattered-rows.ts";
import { cursorBytes, type RowRange, type RowView } from "../storage/state/state-storage.ts";

/** Ordered by `name`, which sorts like the row's key. No child has a higher priority than its parent. */
interface TreeNode {
  readonly name: string;
  readonly row: Row;
  readonly priority: number;
  readonly left: Tree;
  readonly right: Tree;
}

type Tree = TreeNode | null;

export class MemoryRows implements ReadableRows, RowReader {
  #root: Tree = null;
  #priority = 1;

  get(key: Uint8Array): Uint8Array | undefined {
    return find(this.#root, keyName(key));
  }

  write(rows: RowChanges): void {
    for (const { key, value } of rows) {
      const name = keyName(key);
      if (value === null) {
        this.#root = remove(this.#root, name);
        continue;
      }
      // The Park-Miller generator: tests often replace `Math.random`.
      this.#priority = (this.#priority * 48_271) % 2_147_483_647;
      const row = { key: new Uint8Array(key), value: new Uint8Array(value) };
      this.#root = insert(this.#root, { name, row, priority: this.#priority, left: null, right: null });
    }
  }

  /** Later writes do not affect a scan. */
  scan(scan: Scan): Generator<Row, void, void> {
    return rowsOf(this.#root, scan);
  }

  async read({ from, to, order = "asc", rowsMax, bytesMax }: RowRange): Promise<readonly Row[]> {
    return takeRows(rowsOf(this.#root, { from, to, order }), rowsMax, bytesMax);
  }

  /** Has no limit on bytes, since the rows are in memory already. */
  async readScattered(scans: readonly ScatteredScan[]): Promise<readonly ScannedRows[]> {
    return scans.map(({ scan, rowsMax }) => {
      const remaining = rowsOf(this.#root, scan);
      const rows = takeRows(remaining, rowsMax, Number.POSITIVE_INFINITY);
      return { rows, complete: remaining.next().done === true };
    });
  }

  view(): RowView {
    const root = this.#root;
    return {
      get: (key) => find(root, keyName(key)),
      scan: (scan) => {
        const remaining = rowsOf(root, scan);
        return { next: async (rowsMax) => takeRows(remaining, rowsMax, cursorBytes), close: async () => undefined };
      },
      close: async () => undefined,
    };
  }
}

function find(tree: Tree, name: string): Uint8Array | undefined {
  let node = tree;
  while (node !== null && node.name !== name) node = name < node.name ? node.left : node.right;
  return node?.row.value;
}

function withChildren({ name, row, priority }: TreeNode, left: Tree, right: Tree): TreeNode {
  return { name, row, priority, left, right };
}

function insert(tree: Tree, leaf: TreeNode): TreeNode {
  if (tree === null) return leaf;
  if (leaf.name === tree.name) return { ...tree, row: leaf.row };
  if (leaf.name < tree.name) {
    const left = insert(tree.left, leaf);
    if (left.priority <= tree.priority) return withChildren(tree, left, tree.right);
    return withChildren(left, left.left, withChildren(tree, left.right, tree.right));
  }
  const right = insert(tree.right, leaf);
  if (right.priority <= tree.priority) return withChildren(tree, tree.left, right);
  return withChildren(right, withChildren(tree, tree.left, right.left), right.right);
}

function remove(tree: Tree, name: string): Tree {
  if (tree === null) return null;
  if (name === tree.name) return join(tree.left, tree.right);
  if (name < tree.name) return withChildren(tree, remove(tree.left, name), tree.right);
  return withChildren(tree, tree.left, remove(tree.right, name));
}

/** All names in `left` are below those in `right`. */
function join(left: Tree, right: Tree): Tree {
  if (left === null || right === null) return left ?? right;
  if (left.priority > right.priority) return withChildren(left, left.left, join(left.right, right));
  return withChildren(right, join(left, right.left), right.right);
}

function* rowsOf(tree: Tree, scan: Scan): Generator<Row, void, void> {
  const from = keyName(scan.from);
  const to = keyName(scan.to);
  const [near, far] = scan.order === "asc" ? (["left", "right"] as const) : (["right", "left"] as const);
  const ancestors: TreeNode[] = [];
  for (let node = tree; ;) {
    while (node !== null) {
      if (node.name < from) node = node.right;
      else if (node.name >= to) node = node.left;
      else {
        ancestors.push(node);
        node = node[near];
      }
    }
    const next = ancestors.pop();
    if (next === undefined) return;
    yield next.row;
    node = next[far];
  }
}

/** Takes at least one row, if there is any. */
export function takeRows(remaining: Iterator<Row, void, void>, rowsMax: number, bytesMax: number): readonly Row[] {
  const rows: Row[] = [];
  let bytes = 0;
  do {
    const next = remaining.next();
    if (next.done === true) break;
    rows.push(next.value);
    bytes += next.value.key.length + next.value.value.length;
  } while (rows.length < rowsMax && bytes < bytesMax);
  return rows;
}
