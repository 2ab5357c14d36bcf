/**
 * @module
 * The progress line in a terminal: when it appears, and that it overwrites nothing.
 */

import { expect } from "chai";
import { describe, it } from "mocha";
import { type Screen, withProgress } from "../../../src/cluster/launch/progress.ts";
import { fakeClocks } from "../../support/fake-clock.ts";
import { untilTrue } from "../../support/until.ts";

/** What a terminal would have been sent, from both streams. */
function screenOf(isTTY: boolean): { readonly screen: Screen; readonly written: string[] } {
  const written: string[] = [];
  const write = (text: string | Uint8Array): boolean => {
    written.push(String(text));
    return true;
  };
  return { screen: { stdout: { write, isTTY, columns: 40 }, stderr: { write, isTTY, columns: 40 } }, written };
}

describe("the progress line", () => {
  const useFakeClock = fakeClocks();

  it("shows after a second, makes way for other lines, and is gone at the end", async () => {
    const { screen, written } = screenOf(true);
    const before = { ...screen.stdout };
    const clock = useFakeClock();
    const result = await withProgress(
      () => "waiting for somebody whose name is longer than the line",
      async () => {
        clock.tick(999);
        expect(written).to.deep.equal([]);
        clock.tick(1);
        expect(written).to.have.length(1);
        screen.stdout.write("a line\n");
        clock.tick(250);
        return 7;
      },
      screen,
    );
    expect(result).to.equal(7);
    // 39 of the 40 columns: the text is cut, the time is not.
    const cut = /\[2Kwaiting for somebody whose name … \(\d s\)$/;
    const again = written.at(-2);
    expect(written[0]).to.match(cut);
    expect(again).to.match(cut);
    expect(written.at(-1)).to.equal("\r\u001b[2K");
    expect(written[written.indexOf("a line\n") - 1]).to.equal("\r\u001b[2K");
    expect(screen.stdout.write).to.equal(before.write);
  });

  it("leaves an unfinished line alone", async () => {
    const { screen, written } = screenOf(true);
    const clock = screenOf(true);
    const work = async (): Promise<void> => {
      screen.stderr.write("Go on? ");
      await withProgress(
        () => "this one shows, and so would the other",
        () => untilTrue("the line", () => clock.written.length > 0),
        clock.screen,
      );
    };
    await withProgress(() => "waiting", work, screen);
    expect(written).to.deep.equal(["Go on? "]);
  });

  it("is absent when stderr is not a terminal", async () => {
    const { screen } = screenOf(false);
    const { write } = screen.stderr;
    await withProgress(
      () => "waiting",
      async () => expect(screen.stderr.write).to.equal(write),
      screen,
    );
  });
});
