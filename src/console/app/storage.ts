/**
 * @module
 * Values that the browser keeps for the console. Where storage is blocked, they last until the page reloads.
 */

type Area = "localStorage" | "sessionStorage";

export function readStored(area: Area, name: string): string | undefined {
  try {
    return window[area].getItem(`balsa.${name}`) ?? undefined;
  } catch {
    return undefined;
  }
}

/** Undefined removes the value. */
export function writeStored(area: Area, name: string, value: string | undefined): void {
  try {
    if (value === undefined) window[area].removeItem(`balsa.${name}`);
    else window[area].setItem(`balsa.${name}`, value);
  } catch {
    // The caller has the value in its state.
  }
}
