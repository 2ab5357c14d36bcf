/**
 * @module
 * `balsa follow --dir` keeps a real nginx current.
 */

import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import { describe, it } from "mocha";
import { Child } from "../../../../scripts/stage/child.ts";
import { freePortRange } from "../../../../scripts/stage/ports.ts";
import { FolderStage } from "../../../support/cluster/folder-stage.ts";
import { skip, skipOnWindows, symbolicLinks } from "../../../support/host/platform.ts";
import { until } from "../../../support/until.ts";
import { isInstalled } from "../../proxies/real-proxy.ts";
import { filesIn, starter } from "./running.ts";

describe("balsa follow with nginx", function () {
  this.timeout(120_000);
  const stage = new FolderStage();
  const start = starter(() => stage.node.httpUrl);

  it("reloads once for a commit, keeps the old files after a bad edit, and has the new ones after its revert", async function () {
    skipOnWindows(this, symbolicLinks);
    if (!(await isInstalled("nginx"))) skip(this, "nginx is not on the PATH");
    const [root, port] = [stage.directoryWith({}), await freePortRange(1)];
    const temporary = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"]
      .map((name) => `${name}_temp_path temp;`)
      .join(" ");
    writeFileSync(
      join(root, "nginx.conf"),
      `pid nginx.pid; error_log error.log notice; events {}
       http { access_log off; ${temporary} server { listen 127.0.0.1:${port}; include balsa/current/*.conf; } }`,
    );
    const options = ["-p", root, "-c", "nginx.conf", "-e", "error.log"];
    const pages = (text: string) =>
      Object.fromEntries(
        Array.from({ length: 12 }, (_, at) => [`nginx/${at}.conf`, `location = /${at} { return 200 "${text}"; }`]),
      );
    const page = (at: number) =>
      fetch(`http://127.0.0.1:${port}/${at}`, { headers: { connection: "close" } }).then(
        (response) => response.text(),
        String,
      );
    const serves = (at: number, text: string) =>
      until(`nginx serves ${text}`, async () => (await page(at)).includes(text) || undefined, 30_000);
    const reloads = () => readFileSync(join(root, "error.log"), "utf8").split(": reconfiguring").length - 1;
    const files = () => filesIn(join(root, "balsa/current/"));

    const nginx = new Child("nginx", [...options, "-g", "daemon off;"], { ownGroup: true });
    try {
      await serves(0, "nginx");
      await stage.put(pages("first"));
      const running = start([
        "follow",
        "nginx/",
        "--dir",
        join(root, "balsa"),
        "--mode",
        "644",
        "--",
        "nginx",
        ...options,
        "-s",
        "reload",
      ]);
      await serves(0, "first");
      await stage.put(pages("second"));
      await serves(11, "second");
      await running.prints("delivered", 2);
      const good = files();

      await stage.put({ ...pages("third"), "nginx/0.conf": "location {{" });
      await running.prints("the last good files are back; trying again in 2 s");
      expect([files(), await page(11), reloads()]).to.deep.equal([good, "second", 2]);

      expect((await stage.run(["revert", "nginx/0.conf", "--yes"])).code).to.equal(0);
      await serves(11, "third");
      expect([await page(0), files()["11.conf"]?.includes("third"), reloads()]).to.deep.equal(["second", true, 3]);
    } finally {
      nginx.process.kill("SIGTERM");
      await nginx.exited;
    }
  });
});
