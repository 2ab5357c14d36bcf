/**
 * @module
 * The geometry of the picture: nodes on a ring if it fits, and otherwise in a column with the links beside it.
 */

export interface Point {
  readonly x: number;
  readonly y: number;
}

export interface DiagramLayout {
  readonly kind: "ring" | "column";
  readonly height: number;
  readonly cardWidth: number;
  /** The centre of each node's card. Positions depend only on the order, so an election moves nothing. */
  readonly centres: readonly Point[];
}

export const cardHeight = 124;
const ringCardWidth = 236;
const margin = 8;
/** The space between two cards of a ring that a link and its label need. */
const gap = { x: 90, y: 44 };
const ringHeights = [380, 480, 560, 660, 760];
const columnGutter = 44;
const columnGap = 12;

export function layOutDiagram(count: number, width: number): DiagramLayout {
  for (const height of count <= 2 ? [260] : ringHeights) {
    const centres = ringOf(count, width, height);
    const isApart = (a: Point, b: Point): boolean =>
      a === b || Math.abs(a.x - b.x) >= ringCardWidth + gap.x || Math.abs(a.y - b.y) >= cardHeight + gap.y;
    if (width >= 2 * ringCardWidth + gap.x && centres.every((a) => centres.every((b) => isApart(a, b))))
      return { kind: "ring", height, cardWidth: ringCardWidth, centres };
  }
  const gutter = count > 1 ? columnGutter : margin;
  const cardWidth = Math.min(width - gutter - margin, 420);
  const left = Math.max(gutter, (width - cardWidth) / 2);
  const step = cardHeight + columnGap;
  const centres = Array.from({ length: count }, (_, at) => ({
    x: left + cardWidth / 2,
    y: margin + cardHeight / 2 + at * step,
  }));
  return { kind: "column", height: count * step - columnGap + 2 * margin, cardWidth, centres };
}

/** Anticlockwise from the top, stretched to fill the area. */
function ringOf(count: number, width: number, height: number): Point[] {
  const angles = Array.from(
    { length: count },
    (_, at) => (-2 * Math.PI * at) / count - (count === 2 ? Math.PI / 2 : 0),
  );
  const spread = (values: readonly number[], centre: number, range: number): number[] => {
    const low = Math.min(...values);
    const high = Math.max(...values);
    return values.map((value) => (high - low < 0.01 ? centre : centre + ((value - low) / (high - low) - 0.5) * range));
  };
  // Cards are wide, so they are pushed to the sides, in evenly spaced rows.
  const sides = angles.map(Math.sin).map((side) => Math.sign(side) * Math.abs(side) ** 0.7);
  const xs = spread(sides, width / 2, Math.min(width - ringCardWidth - 2 * margin, 160 * Math.max(3, count)));
  const rows = angles.map((angle) => Math.acos(Math.cos(angle)));
  const ys = spread(rows, height / 2, height - cardHeight - 2 * margin);
  return xs.map((x, at) => ({ x, y: ys[at] ?? 0 }));
}

/** The SVG path from one card's edge to another's, and its middle. */
export function linkBetween(
  { kind, cardWidth }: DiagramLayout,
  from: Point,
  to: Point,
): { path: string; middle: Point } {
  const middle = { x: (from.x + to.x) / 2, y: (from.y + to.y) / 2 };
  const dx = to.x - from.x;
  const dy = to.y - from.y;
  if (kind === "column") {
    const edge = from.x - cardWidth / 2;
    const bend = edge - (columnGutter + 8) * (1 - cardHeight / 2 / Math.abs(dy));
    return { path: `M${edge} ${from.y}C${bend} ${from.y} ${bend} ${to.y} ${edge} ${to.y}`, middle };
  }
  const inside = Math.min(cardWidth / 2 / Math.abs(dx), cardHeight / 2 / Math.abs(dy));
  const at = (share: number): string => `${(from.x + dx * share).toFixed(1)} ${(from.y + dy * share).toFixed(1)}`;
  return { path: `M${at(inside)}L${at(1 - inside)}`, middle };
}
