/**
 * @module
 * The requests that the forms of the Administration view produce.
 */

import { expect } from "chai";
import { describe, it } from "mocha";
import type { TokenInfo } from "../../../../src/client/api/tokens.ts";
import {
  type CacheGroupBody,
  formOf,
  type ListedCacheGroup,
  settingsOf,
  showsOptions,
} from "../../../../src/console/views/admin/model/group-form.ts";
import { encodePathSegment } from "../../../../src/console/views/admin/model/paths.ts";
import { describeQuorum } from "../../../../src/console/views/admin/model/quorum.ts";
import {
  emptyTokenForm,
  isLastAdmin,
  prefixesFormWarning,
  tokenBodyOf,
} from "../../../../src/console/views/admin/model/token-form.ts";
import { groupObject, parseGroup } from "../../../../src/server/cache/group-settings.ts";

describe("the console's token form", () => {
  const lines = (text: string) => ({ isAll: false, lines: text });

  it("never widens a prefix", () => {
    const form = { ...emptyTokenForm, name: " ci ", read: lines("a/\n\n \nb \na/\n"), ttl: " 90d" };
    expect(tokenBodyOf(form)).to.deep.equal({ name: "ci", observe: false, read: ["a/", "b "], write: [], ttl: "90d" });
  });

  it("leaves out the fields that a checkbox hides", () => {
    const form = { ...emptyTokenForm, name: "ci", write: { isAll: true, lines: "a/" } };
    expect(tokenBodyOf(form).write).to.deep.equal([""]);
    expect(tokenBodyOf({ ...form, admin: true })).to.deep.equal({ name: "ci", admin: true });
  });

  it("warns of patterns, lists and spaces", () => {
    expect(prefixesFormWarning(lines("a/*"))).to.include("pattern");
    expect(prefixesFormWarning(lines("a/,b/"))).to.include("comma");
    expect(prefixesFormWarning(lines("a/ "))).to.include("space");
    expect(prefixesFormWarning(lines("a/\nb c/\n"))).to.equal(undefined);
  });

  it("does not count an expired token as another admin", () => {
    const ops: TokenInfo = { name: "ops", read: [], write: [], observe: false, admin: true, expiresAt: null };
    const old = { ...ops, name: "old", expiresAt: new Date(1_000).toISOString() };
    const tokens = [ops, old, { ...ops, name: "ci", admin: false }];
    expect(tokens.map((token) => isLastAdmin(token, tokens, 999))).to.deep.equal([false, false, false]);
    expect(tokens.map((token) => isLastAdmin(token, tokens, 1_000))).to.deep.equal([true, false, false]);
  });
});

describe("the console's cache group form", () => {
  const counters = { entries: 1, bytes: 2, hits: 3, misses: 4, loads: 5, peerLoads: 0, loadErrors: 6, evictions: 7 };
  const groupOf = (settings: CacheGroupBody): ListedCacheGroup => ({
    name: "g",
    bytesMax: 1,
    ...settings,
    ...counters,
  });
  const stored = (settings: CacheGroupBody): object => groupObject(parseGroup(Buffer.from(JSON.stringify(settings))));
  const origin = { origin: { url: "http://images.example/" } };

  it("keeps every setting of a group that is saved unchanged", () => {
    const durations = { ttl: "30s", staleWhileRevalidate: "1m", timeout: "2s" };
    for (const settings of [
      { source: { store: { prefix: "" } }, bytesMax: 64 * 1024 * 1024 },
      { source: { store: { prefix: " a\nb\\n" } }, bytesMax: 1_000_001, ttl: "5m" },
      { source: { store: { prefixBase64: "/wA=" } }, bytesMax: 2 ** 42 },
      { source: origin, bytesMax: 1536, ...durations, followCacheControl: true, passContentType: true },
    ]) {
      const group = groupOf(settings);
      expect(stored(settingsOf(formOf(group), group))).to.deep.equal(settings);
    }
  });

  it("offers a prefix with spaces at its ends without escapes", () => {
    expect(formOf(groupOf({ source: { store: { prefix: " a " } } })).prefix).to.equal(" a ");
  });

  it("sends an edited prefix, and no hidden field", () => {
    const group = groupOf({ source: { store: { prefixBase64: "/wA=" } } });
    const form = { ...formOf(group), prefix: "users/", size: "", ttl: "nonsense" };
    expect(settingsOf(form, group)).to.deep.equal({ source: { store: { prefix: "users/" } } });
  });

  it("drops the options of an origin with the switch to the store", () => {
    const options = { ttl: "30s", staleWhileRevalidate: "1m", timeout: "2s", followCacheControl: true };
    const group = groupOf({ source: origin, ...options, passContentType: true });
    const form = { ...formOf(group), kind: "store", size: "" } as const;
    expect(settingsOf(form, group)).to.deep.equal({ source: { store: { prefix: "" } } });
  });

  it("shows the options that a group over the store has, so that they can be cleared", () => {
    const source = { store: { prefix: "" } };
    const group = groupOf({ source, ttl: "5m" });
    const form = { ...formOf(group), size: "", ttl: "" };
    expect([showsOptions(form, group), settingsOf(form, group)]).to.deep.equal([true, { source }]);
  });

  it("reads sizes, and rejects what is none", () => {
    const bytesOf = (size: string) => settingsOf({ ...formOf(), size }).bytesMax;
    expect(["100", "1.5 KiB", " 2mib "].map(bytesOf)).to.deep.equal([100, 1536, 2 * 1024 * 1024]);
    for (const size of ["0", "-1", "64 MB", "lots", "1e3", "9".repeat(20)])
      expect(() => bytesOf(size), size).to.throw("such as 64 MiB");
  });
});

describe("what the console says that a cluster survives", () => {
  for (const [health, text] of [
    ["+", "1 voter and survives no loss of a voter"],
    ["+++", "3 voters and survives the loss of 1"],
    ["++-", "3 voters. While n3 is unhealthy, it survives no further loss"],
    ["-+++", "4 voters. While n1 is unhealthy, it survives no further loss"],
    ["+-+++", "5 voters. While n2 is unhealthy, it survives the loss of 1 more"],
    ["+--", "3 voters. While n2, n3 are unhealthy, it has no healthy majority"],
    ["???", "3 voters, whose health is unknown"],
  ] as const)
    it(text, () => {
      const voterOf = (mark: string, at: number) => ({
        id: `n${at + 1}`,
        healthy: mark === "+",
        matchIndex: mark === "?" ? null : 1,
      });
      expect(describeQuorum(Array.from(health, voterOf))).to.equal(text);
    });
});

describe("a name in a path of the console", () => {
  it("survives a browser's normalisation, or is rejected", () => {
    for (const name of ["a/../b", "%2e%2e", "...", "a?b#c", "a\\b", "ü "]) {
      const { pathname } = new URL(`http://node/token/${encodePathSegment(name)}`);
      expect(pathname.split("/").map(decodeURIComponent)).to.deep.equal(["", "token", name]);
    }
    for (const name of [".", ".."]) expect(() => encodePathSegment(name)).to.throw("use the balsa command");
  });
});
