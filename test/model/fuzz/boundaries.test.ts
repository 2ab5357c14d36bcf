import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { Random } from "../../../scripts/stage/random.ts";
import { decodeUntrusted, encode } from "../../../src/base/cbor/codec.ts";
import { defaultCodecLimits } from "../../../src/base/cbor/well-formed.ts";
import { everyEndpoint } from "../../../src/server/http/routes.ts";
import { parseConfigurationChange } from "../../../src/storage/format/configuration.ts";
import { problemOf, sendRequest, statusOfStream } from "../../support/server/client.ts";
import { FakeNode } from "../../support/server/fake-node.ts";
import { addToken } from "../../support/server/tokens.ts";
import { type Field, type Sample, samples } from "./boundary-requests.ts";
import { fuzzSeed } from "./random.ts";

const characters = ["a", "é", "名", "😀", "\u0001", "\u0000", '"', "/", "%", "\ud800", "9"];
/** Each limit on a length, in characters or in bytes. Draws are one below, at, or one above it. */
const lengths = [1, 64, 128, 253, 256, 3000, 4096, 8192, 16_384];
const numbers = [0, 1, 999, 1000, 4096, 4097, 10_000, 10_001, 2 ** 32, 1e15, 2 ** 53 - 1, 2 ** 53, -1, 0.5];
const drawsPerField = 12;

function boundaryValue(usual: string | number, random: Random): string | number {
  if (typeof usual === "number") return random.pick(numbers);
  const unit = /^\d+(ms|s|)$/.exec(usual)?.[1];
  if (unit !== undefined && random.below(4) > 0) return `${random.pick(numbers)}${unit}`;
  const character = random.pick(characters);
  const width = random.pick([1, Buffer.byteLength(character)]);
  return character.repeat(Math.floor(random.pick(lengths) / width) + random.below(3) - 1 + Number(width > 1));
}

/** The sample with each field replaced in turn, and sometimes a second one. The first request is unchanged. */
function* variantsOf(sample: Sample, random: Random): Generator<ReturnType<Sample>> {
  let fields = 0;
  yield sample(((usual: string | number) => {
    fields++;
    return usual;
  }) as Field);
  for (let draw = 0; draw < fields * drawsPerField; draw++) {
    const changed = [draw % fields, random.below(4 * fields)];
    let at = 0;
    yield sample(((usual: string | number) =>
      changed.includes(at++) ? boundaryValue(usual, random) : usual) as Field);
  }
}

describe(`boundary values in requests (BALSA_FUZZ_SEED=${fuzzSeed})`, () => {
  let node: FakeNode;
  let admin: Record<string, string | string[]>;
  let undecodable: unknown[];

  beforeEach(async () => {
    undecodable = [];
    node = await FakeNode.start({ tokens: "accepted", cacheOrigins: ["http://127.0.0.1:1/"] });
    node.markFresh(-3_600_000);
    admin = addToken(node, "admin", { admin: true }).headers ?? {};
    await sendRequest(node.port, "PUT", "/key/a", { body: "v" });
    node.sentToRaft.length = 0;
    node.onMessage = (message) => {
      try {
        if (message.kind === "proposeConfiguration")
          parseConfigurationChange(decodeUntrusted(encode(message.change), defaultCodecLimits));
        if (message.kind !== "propose") return false;
        node.acceptAndApply(message);
      } catch (error) {
        undecodable.push(error);
      }
      return true;
    };
  });

  afterEach(() => node.stop());

  for (const [ordinal, { method, path }] of everyEndpoint().entries()) {
    it(`are rejected, or decode and apply: ${method} ${path}`, async () => {
      const random = new Random(fuzzSeed + ordinal);
      const tried = samples[`${method} ${path}`];
      if (tried === undefined) throw new Error("this route has no sample request");
      for (const sample of tried) {
        let isUnchanged = true;
        for (const { target, body, headers } of variantsOf(sample, random)) {
          // HEAD runs the same checks without a stream. A request that is too long to parse always gets a body.
          const isStream = (path === "/watch" || (path === "/channel" && method === "POST")) && target.length < 30_000;
          const options = {
            headers: { ...(random.below(2) === 0 ? admin : {}), "balsa-timeout": "1s", ...headers },
            ...(body === undefined
              ? {}
              : { body: typeof body === "string" || body instanceof Uint8Array ? body : JSON.stringify(body) }),
          };
          const status =
            isStream && method === "POST"
              ? await statusOfStream(node.port, target, options)
              : (await sendRequest(node.port, isStream ? "HEAD" : method, target, options)).status;
          const request = `${target.slice(0, 100)} ${JSON.stringify(body)?.slice(0, 200)}`;
          expect([...undecodable, ...node.failures], request).to.deep.equal([]);
          expect(status, request).not.to.equal(500);
          if (isUnchanged) expect(status, request).not.to.equal(400);
          isUnchanged = false;
        }
      }
    });
  }

  const name = (length: number): string => "名".repeat(length);
  const group = (prefix: string): object => ({ source: { store: { prefix } } });
  const limits: readonly (readonly [string, string, (over: number) => readonly [string, object?], number])[] = [
    ["a new token's name", "POST", (over) => ["/token", { name: name(85 + over) }], 201],
    ["a revoked token's name", "DELETE", (over) => [`/token/${encodeURIComponent(name(85 + over))}`], 404],
    ["a deleted group's name", "DELETE", (over) => [`/cache/${"g".repeat(256 + over)}`], 404],
    ["a group's prefix", "PUT", (over) => ["/cache/g", group("p".repeat(16_000 + 384 * over))], 201],
    ["a group's escaped prefix", "PUT", (over) => ["/cache/g", group("\u0001".repeat(2700 + 300 * over))], 201],
  ];
  for (const [what, method, request, statusWithin] of limits) {
    it(`are 400 and not proposed beyond the limit of ${what}`, async () => {
      const send = ([target, body]: readonly [string, object?]): ReturnType<typeof sendRequest> =>
        sendRequest(node.port, method, target, body === undefined ? {} : { body: JSON.stringify(body) });
      const problem = problemOf(await send(request(1)));
      expect(problem).to.include({ status: 400, outcome: "not-applied" });
      expect(problem.detail).to.match(/exceeds a limit .* and the limit is (256|16384)/);
      expect(node.sentToRaft.filter(({ kind }) => kind === "propose")).to.deep.equal([]);
      expect((await send(request(0))).status).to.equal(statusWithin);
    });
  }
});
