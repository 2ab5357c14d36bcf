import { expect } from "chai";
import { describe, it } from "mocha";
import { rateLimitStore } from "../../../src/adapters/express-rate-limit.ts";
import { withPrivateKeys } from "../../../src/adapters/private-keys.ts";
import { BalsaError } from "../../../src/base/errors/balsa-error.ts";
import { formatValue } from "../../../src/base/errors/format-value.ts";
import { memoryCluster } from "../../../src/testing/index.ts";
import { failureOf } from "../../support/until.ts";

describe("an adapter's errors", () => {
  const hidden = (prefix: string, detail: string): Promise<unknown> =>
    failureOf(withPrivateKeys("store", prefix, () => Promise.reject(new BalsaError("FORBIDDEN", detail))));

  it("show no key whose prefix looks like a secret", async () => {
    const prefix = `tenant/${"ab12".repeat(17)}:`;
    const failure = await hidden(prefix, `the token "app" lacks the key ${formatValue(`${prefix}private-id`)}`);
    expect(failure).to.include({ message: 'store: the token "app" lacks the key "…"' });
  });

  it("show no key in a URL", async () => {
    const failure = await hidden("s/", "error sending request for url (http://db:8091/key/s/private-id?level=stale)");
    expect(failure).to.include({ message: "store: error sending request for url (http://db:8091/key/…)" });
  });

  it("show no key whose counter is not text", async () => {
    const cluster = await memoryCluster({ now: new Date(0) });
    try {
      await cluster.client.put("rate-limits/60000/60000:private-id", Uint8Array.of(0xff));
      const failure = await failureOf(rateLimitStore(cluster.client).get("private-id"));
      expect((failure as Error).stack)
        .to.include("not UTF-8")
        .and.not.include("private-id");
    } finally {
      await cluster.close();
    }
  });
});
