/**
 * @module
 * A merge sort that pauses, so that a long list does not block its thread.
 */

const itemsPerStep = 4096;

export async function sortInSteps<Item extends NonNullable<unknown>>(
  items: Iterable<Item>,
  compare: (one: Item, other: Item) => number,
  pause: () => Promise<void>,
): Promise<Item[]> {
  const sort = async (part: Item[]): Promise<Item[]> => {
    if (part.length <= itemsPerStep) return part.sort(compare);
    const left = await sort(part.slice(0, part.length >>> 1));
    await pause();
    const right = await sort(part.slice(left.length));
    for (let at = 0, taken = 0; at < part.length; at++) {
      if (at % (4 * itemsPerStep) === 0) await pause();
      const one = left[taken];
      const other = right[at - taken];
      if (one !== undefined && (other === undefined || compare(one, other) <= 0)) {
        part[at] = one;
        taken++;
      } else if (other !== undefined) part[at] = other;
    }
    return part;
  };
  return await sort([...items]);
}
