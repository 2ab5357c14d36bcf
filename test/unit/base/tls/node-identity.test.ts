import { expect } from "chai";
import { describe, it } from "mocha";
import { memberIdOf, nodeIdOf, nodeUriOf } from "../../../../src/base/tls/node-identity.ts";

describe("a node's certificate", () => {
  const given: readonly (readonly [names: string | undefined, id: string | undefined, why: string])[] = [
    ["DNS:n1.example, URI:balsa://node/n1, IP Address:127.0.0.1", "n1", "its URI names the node"],
    ["URI:balsa://node/n%31", "n1", "the id is percent-encoded"],
    ["URI:spiffe://example/n2, URI:balsa://node/n1", "n1", "other URIs do not count"],
    ["URI:balsa://node/n1, URI:balsa://node/n2", undefined, "it names two nodes"],
    ["URI:balsa://node/n1/x", undefined, "that is no id"],
    ["URI:balsa://node/%", undefined, "that is no percent-encoding"],
    ["URI:balsa://node/constructor", undefined, "no node is called that"],
    ["URI:balsa://client/n1", undefined, "a client's"],
    ['DNS:"x, URI:balsa://node/n1"', undefined, "one odd name is not two"],
    ['DNS:"x\\", URI:balsa://node/n1"', undefined, "a quoted quote does not end the name"],
    ["DNS:n1", undefined, "it has no URI"],
    [undefined, undefined, "it has no names"],
  ];
  for (const [names, id, why] of given) {
    it(`with ${names ?? "no names"} is that of ${id ?? "no node"}: ${why}`, () => {
      expect(nodeIdOf(names === undefined ? {} : { subjectaltname: names })).to.equal(id);
    });
  }

  it("has the URI that is read from it", () => {
    expect(nodeIdOf({ subjectaltname: `URI:${nodeUriOf("n-1.a_b")}` })).to.equal("n-1.a_b");
  });

  const hosts = [
    ["n1", "n1.example"],
    ["n2", "Two.example"],
    ["n3", "shared.example"],
    ["n4", "shared.example"],
    ["n5", "10.0.0.5"],
  ] as const;
  const mapped: readonly (readonly [names: string, id: string | undefined, why: string])[] = [
    ["DNS:balsa.example, DNS:n1.example", "n1", "one of its names is that of a member's host"],
    ["DNS:two.EXAMPLE", "n2", "names have no case"],
    ["DNS:shared.example", undefined, "two members share the host"],
    ["DNS:n1.example, DNS:two.example", undefined, "it would do for two members"],
    ["DNS:*.example", undefined, "a wildcard would do for all"],
    ["IP Address:10.0.0.5", undefined, "addresses are given to others"],
    ["DNS:n1.example, URI:balsa://node/n2", "n2", "its URI counts alone"],
    ["DNS:n1.example, URI:balsa://node/n2, URI:balsa://node/n3", undefined, "its URIs count alone"],
  ];
  for (const [names, id, why] of mapped) {
    it(`with ${names} is that of ${id === undefined ? "no member" : `member ${id}`}: ${why}`, () => {
      expect(memberIdOf({ subjectaltname: names }, hosts)).to.equal(id);
    });
  }
});
