import { expect } from "chai";
import { Uploads } from "../../../../../src/auto/backups/changes/uploads.ts";
import { fakeClocks } from "../../../../support/fake-clock.ts";

describe("an upload of changes that has not ended", () => {
  const useFakeClock = fakeClocks();

  for (const { title, isDirectory, bytes, allowed } of [
    { title: "is repeated after 5 s", isDirectory: false, bytes: 100, allowed: [false, true, true] },
    { title: "gets 5 s for each MiB", isDirectory: false, bytes: 4 * 2 ** 20, allowed: [false, false, true] },
    { title: "is not repeated in a directory", isDirectory: true, bytes: 100, allowed: [false, false, false] },
  ])
    it(title, async () => {
      const clock = useFakeClock();
      const uploads = new Uploads(isDirectory);
      let finish = (): void => undefined;
      const upload = uploads.run(bytes, () => new Promise((resolve) => (finish = resolve)));
      const mayStartAfter = (ms: number): boolean => {
        clock.tick(ms);
        return uploads.mayStart;
      };
      expect([4_000, 2_000, 20_000].map(mayStartAfter)).to.eql(allowed);
      finish();
      await upload;
      expect(uploads.mayStart).to.equal(true);
    });
});
