import { expect } from "chai";
import { changeKeyOf, queueKeyKindOf, reservedPrefix, ruleKeyOf, signalKeyOf } from "../../../src/base/recipe-keys.ts";
import { QueueLayout } from "../../../src/client/recipes/queue/layout.ts";
import { RepeatKeys } from "../../../src/client/recipes/queue/repeats/records.ts";
import { recipePrefixOf } from "../../../src/client/tasks/options.ts";

describe("the keys of recipes", () => {
  const layout = new QueueLayout(recipePrefixOf("queue", "mails/eu"));

  it("classifies every key and prefix of a queue's layout", () => {
    const names = Object.entries(layout).filter(([name]) => name !== "prefix");
    const ofKind = (kind: string | undefined): string[] =>
      names.filter(([, key]) => queueKeyKindOf(key.endsWith("/") ? `${key}a/b` : key) === kind).map(([name]) => name);
    expect(ofKind(undefined), "add these to src/base/recipe-keys.ts").to.eql([]);
    expect(ofKind("data")).to.have.members(["items", "next", "plans", "done", "kept", "unique"]);
    expect(layout.prefix.startsWith(reservedPrefix)).to.equal(true);
  });

  it("classifies every key of a repeat, and a rate's window", () => {
    const keys = new RepeatKeys(layout.prefix);
    const kinds = Object.entries(keys).map(([name, key]) => [name, queueKeyKindOf(key.replace(/\/$/, "/a/b"))]);
    expect(Object.fromEntries(kinds)).to.eql({
      values: "repeatValue",
      progress: "repeatProgress",
      rules: "repeatRule",
      entries: "repeatEntry",
      changed: "repeatSignal",
    });
    expect(ruleKeyOf(`${keys.values}repeat/data/$1`)).to.equal(`${keys.rules}repeat/data/$1`);
    expect([signalKeyOf(`${keys.rules}a`), signalKeyOf(`${keys.values}a`)]).to.eql([keys.changed, undefined]);
    expect(queueKeyKindOf(`${layout.prefix}rate`)).to.equal("rateWindow");
  });

  it("classifies no key that only resembles one of a queue", () => {
    const keys = ["gate/a", "gates", "index", "constructor", "repeat/a", "rate/a", ""].map(
      (rest) => layout.prefix + rest,
    );
    for (const key of [...keys, `copy/${layout.paused}`, "balsa/queue/index/a"])
      expect(queueKeyKindOf(key), key).to.equal(undefined);
  });

  it("finds where the change of an item waits", () => {
    expect(changeKeyOf(`${layout.items}item/$1`)).to.equal(`${layout.next}item/$1`);
    expect(changeKeyOf(`${layout.dead}a`)).to.equal(undefined);
  });
});
