/**
 * @module
 * Partition patterns: which directions between nodes are cut.
 */

import type { Direction } from "./peer-network.ts";

export interface Partition {
  readonly name: string;
  readonly cut: readonly Direction[];
}

/** Every partition pattern for these nodes and this leader. `pick` chooses a random element. */
export function partitionsOf(
  ids: readonly string[],
  leader: string,
  pick: <T>(from: readonly T[]) => T,
): readonly Partition[] {
  const others = ids.filter((id) => id !== leader);
  const follower = pick(others);
  const minority = shuffled(ids, pick).slice(0, (ids.length - 1) >> 1);
  const majority = ids.filter((id) => !minority.includes(id));
  return [
    { name: "leader alone", cut: bothWays([leader], others) },
    {
      name: "follower alone",
      cut: bothWays(
        [follower],
        ids.filter((id) => id !== follower),
      ),
    },
    { name: "leader cannot send", cut: oneWay([leader], others) },
    { name: "leader cannot receive", cut: oneWay(others, [leader]) },
    { name: "minority apart", cut: bothWays(minority, majority) },
    { name: "one link cut", cut: bothWays([leader], [follower]) },
    { name: "all in a chain", cut: chain(shuffled(ids, pick)) },
    {
      name: "all links cut",
      cut: ids.flatMap((id) =>
        oneWay(
          [id],
          ids.filter((other) => other !== id),
        ),
      ),
    },
  ];
}

/** Whether some majority is still fully connected, so that it can make progress. */
export function leavesMajority(ids: readonly string[], cut: readonly Direction[]): boolean {
  const broken = new Set(cut.flatMap(({ from, to }) => [`${from} ${to}`, `${to} ${from}`]));
  const grow = (group: readonly string[], rest: readonly string[]): boolean =>
    group.length * 2 > ids.length ||
    rest.some(
      (id, at) => group.every((other) => !broken.has(`${id} ${other}`)) && grow([...group, id], rest.slice(at + 1)),
    );
  return grow([], ids);
}

function oneWay(senders: readonly string[], receivers: readonly string[]): readonly Direction[] {
  return senders.flatMap((from) => receivers.map((to) => ({ from, to })));
}

function bothWays(some: readonly string[], others: readonly string[]): readonly Direction[] {
  return [...oneWay(some, others), ...oneWay(others, some)];
}

/** Only neighbours stay connected. */
function chain(ids: readonly string[]): readonly Direction[] {
  return ids.flatMap((from, at) =>
    oneWay(
      [from],
      ids.filter((_, other) => Math.abs(other - at) > 1),
    ),
  );
}

function shuffled<T>(items: readonly T[], pick: <T>(from: readonly T[]) => T): readonly T[] {
  const remaining = [...items];
  return items.map(() => {
    const item = pick(remaining);
    remaining.splice(remaining.indexOf(item), 1);
    return item;
  });
}
