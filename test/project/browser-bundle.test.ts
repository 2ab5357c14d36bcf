import { fileURLToPath } from "node:url";
import { expect } from "chai";
import { build } from "esbuild";
import { describe, it } from "mocha";

const root = fileURLToPath(new URL("../../../", import.meta.url));

describe("the client in a bundle for browsers", () => {
  it("needs only its own folder and base: no module of Node.js, and no package", async () => {
    // For this platform, esbuild fails on an import of a `node:` module.
    const { metafile } = await build({
      stdin: { contents: 'export * from "balsa/client"; export * from "balsa/cache";', resolveDir: root },
      absWorkingDir: root,
      platform: "browser",
      format: "esm",
      bundle: true,
      write: false,
      metafile: true,
      logLevel: "silent",
    });
    const inputs = Object.keys(metafile.inputs);
    expect(inputs).to.include("dist/src/client/fetch-client.js");
    expect(inputs.filter((path) => !/^dist\/src\/(client|base)\//.test(path))).to.deep.equal(["<stdin>"]);
  });
});
