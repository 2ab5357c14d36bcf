import { expect } from "chai";
import { DefaultLog } from "../../../src/auto/default-log.ts";
import type { LogLine } from "../../../src/index.ts";
import { fakeClocks } from "../../support/fake-clock.ts";

describe("auto without a log", () => {
  const useFakeClock = fakeClocks();
  const line = (level: LogLine["level"], message: string): LogLine => ({ level, message, actor: "main", fields: {} });

  it("adds the token to the console's link only on a terminal outside CI", () => {
    const printed = (stream: { isTTY?: boolean }, env: Record<string, string>): string => {
      const lines: string[] = [];
      const defaultLog = new DefaultLog((text) => lines.push(text));
      defaultLog.linkConsoleWith("secret", stream, env);
      defaultLog.log(line("info", "running alone: http://127.0.0.1:1/ui"));
      defaultLog.endStart();
      return lines.join();
    };
    expect(printed({ isTTY: true }, {})).to.match(/\/ui#token=secret$/);
    expect(printed({}, {})).to.match(/\/ui$/);
    expect(printed({ isTTY: true }, { CI: "true" })).to.match(/\/ui$/);
  });

  it("prints warnings and errors, and after five seconds what it waits for", () => {
    const [clock, lines] = [useFakeClock(), [] as string[]];
    const { log } = new DefaultLog((text) => lines.push(text));
    for (const level of ["debug", "info", "warn", "error"] as const) log(line(level, "text"));
    log(line("info", "waiting: first"));
    clock.tick(4_999);
    expect(lines.splice(0)).to.eql(["balsa: warning: text", "balsa: error: text"]);
    clock.tick(1);
    log(line("info", "waiting: second"));
    expect(lines).to.eql([
      'balsa: waiting: first. See docs/operate/symptoms.md, "auto waits"',
      "balsa: waiting: second",
    ]);
  });

  it("prints a write to audited keys as one line that cannot control a terminal", () => {
    const lines: string[] = [];
    const defaultLog = new DefaultLog((text) => lines.push(text));
    defaultLog.endStart();
    const fields = { by: "token a\nb", revision: 7, keys: '["c/\u009b"]' };
    defaultLog.log({ ...line("info", "a write to audited keys was applied"), fields });
    expect(lines.map((text) => text.replace(/time="\d{4}-\S+Z" /, ""))).to.eql([
      String.raw`balsa: a write to audited keys was applied: by="token a\nb" revision=7 keys=["c/\u009b"]`,
    ]);
  });

  it("prints nothing about a start that ends in time", () => {
    const [clock, lines] = [useFakeClock(), [] as string[]];
    const defaultLog = new DefaultLog((text) => lines.push(text));
    defaultLog.log(line("info", "waiting: first"));
    defaultLog.endStart();
    clock.tick(10_000);
    expect(lines).to.eql([]);
  });
});
