import { expect } from "chai";
import { describe, it } from "mocha";
import { rateLimitStore } from "../../../../src/client/adapters/express-rate-limit.ts";
import { sessionStore } from "../../../../src/client/adapters/express-session.ts";
import { keyvStore } from "../../../../src/client/adapters/keyv.ts";
import { flagProvider } from "../../../../src/client/adapters/openfeature.ts";
import { BalsaClient } from "../../../../src/client/index.ts";

describe("the arguments of an adapter", () => {
  for (const adapter of [sessionStore, rateLimitStore, keyvStore, flagProvider]) {
    it(`are validated by ${adapter.name}`, () => {
      const client = new BalsaClient({ endpoints: ["127.0.0.1:8091"] });
      client.close();
      const expectRejected = (cause: string, ...args: unknown[]): void => {
        expect(() => Reflect.apply(adapter, undefined, args))
          .to.throw(new RegExp(`${adapter.name}.*${cause}`))
          .with.property("code", "BAD_REQUEST");
      };
      for (const other of [undefined, { client }, Promise.resolve(client)]) expectRejected("a Balsa client", other);
      for (const prefix of ["", 5, null, "x".repeat(1025)]) expectRejected("prefix is", client, { prefix });
      expectRejected("prefx", client, { prefx: "a/" });
    });
  }
});
