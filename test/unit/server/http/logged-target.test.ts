import { expect } from "chai";
import { describe, it } from "mocha";
import { encodeKeySegment } from "../../../../src/adapters/folder.ts";
import { keyPath, queryPair } from "../../../../src/client/support/bytes.ts";
import { loggedTarget } from "../../../../src/server/http/exchange/logged-target.ts";

describe("a request's target in the log", () => {
  it("shows no part of an adapter's name for a key, whatever the prefix", () => {
    for (const prefix of ["sessions/", "sess:", "a/b/c-", "/", "key/?&"])
      for (const id of ["XYZ", "XYZ/XYZ", "XYZ%2FXYZ", "XYZ?XYZ&a=XYZ", "XYZ/"]) {
        const key = prefix + encodeKeySegment(id);
        for (const target of [keyPath(key), keyPath(key, "/increment/"), `/keys?limit=1&${queryPair("start", key)}`])
          expect(loggedTarget(target), target).not.to.include("XYZ");
      }
  });

  it("keeps the route, a key's leading parts and the options", () => {
    const logged = {
      "/key/sessions/id?level=stale": "/key/sessions/…?level=stale",
      "/increment/limits/60000/1:id?by=2": "/increment/limits/60000/…?by=2",
      "/_geecache/group/id": "/_geecache/group/…",
      "/wrong-base/key/id": "/wrong-base/key/…",
      "/keys?prefix=sessions%2F&limit=5&cursor=aWQ": "/keys?prefix=sessions%2F&limit=5&cursor=…",
      "/watch?keyBase64=aW/Q&since=3": "/watch?keyBase64=…&since=3",
      "/queue/q/items?group=a&groupConcurrency=2": "/queue/q/items?group=…&groupConcurrency=2",
      "/queue/q/items?id=a&orderingKey=k&attempts=2": "/queue/q/items?id=…&orderingKey=…&attempts=2",
      "/cluster/members/n1": "/cluster/members/n1",
    };
    for (const [target, text] of Object.entries(logged)) expect(loggedTarget(target)).to.equal(text);
  });
});
