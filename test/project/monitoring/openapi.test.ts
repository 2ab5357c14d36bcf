import { Validator } from "@seriousme/openapi-schema-validator";
import { Ajv2020 } from "ajv/dist/2020.js";
import { expect } from "chai";
import { after, before, describe, it } from "mocha";
import { type BalsaNode, startNode } from "../../../src/index.ts";
import { isHeader, templateOf } from "../../../src/server/http/openapi/document.ts";
import { type MediaSchemas, operations } from "../../../src/server/http/openapi/operations.ts";
import { everyEndpoint } from "../../../src/server/http/routes.ts";
import { type Field, samples } from "../../model/fuzz/boundary-requests.ts";
import { FakeNode } from "../../support/server/fake-node.ts";

interface Described {
  readonly operationId: string;
  readonly responses: Record<number, { readonly headers: object }>;
}

interface Document {
  readonly paths: Record<string, Record<string, Described>>;
  readonly components: object;
}

/** Their samples name hosts that do not exist. */
const changesMembers = /^(?:POST \/join|POST \/cluster\/members|PATCH)/;

describe("/openapi.json", () => {
  const ajv = new Ajv2020({ strict: false, validateFormats: false });
  let node: BalsaNode;
  let document: Document;

  before(async () => {
    node = await startNode();
    await node.ready();
    document = (await (await fetch(`${node.httpUrl}/openapi.json`)).json()) as Document;
  });

  after(() => node.close());

  function expectValid(value: unknown, content: MediaSchemas | undefined, what: string): void {
    const schema = content?.["application/json"];
    expect(schema, what).to.not.equal(undefined);
    const validate = ajv.compile({ ...schema, components: document.components });
    validate(value);
    expect(validate.errors, `${what}: ${JSON.stringify(value)}`).to.equal(null);
  }

  function expectHeadersDescribed(name: string, { status, headers }: Response): void {
    const [method = "", path = ""] = name.split(" ");
    const described = document.paths[templateOf(path)]?.[method.toLowerCase()]?.responses[status]?.headers ?? {};
    const sent = [...headers.keys()].filter((header) => /^(?:balsa-.*|etag|location|content-range)$/.test(header));
    const known = Object.keys(described).map((header) => header.toLowerCase());
    expect(known, name).to.include.members(sent);
  }

  it("is valid OpenAPI", async () => {
    expect(await new Validator().validate({ ...document })).to.deep.equal({ valid: true });
  });

  it("gives every integer 64 bits, which generators would not choose", () => {
    const text = JSON.stringify(document);
    expect(text)
      .to.include('"integer","format":"int64"')
      .and.not.match(/"integer"(?!,"format":"int64")/);
  });

  it("has every endpoint of the API, each under its own id", () => {
    const endpoints = everyEndpoint();
    expect(Object.keys(operations)).to.have.members(endpoints.map(({ method, path }) => `${method} ${path}`));
    const ids = endpoints.map(
      ({ method, path }) => document.paths[templateOf(path)]?.[method.toLowerCase()]?.operationId,
    );
    expect(new Set(ids).size).to.equal(endpoints.length);
    expect(ids).to.not.include(undefined);
  });

  it("has only letters and digits in each id, since generators name their methods after it", () => {
    for (const methods of Object.values(document.paths))
      for (const { operationId } of Object.values(methods)) expect(operationId).to.match(/^[a-z][A-Za-z\d]*$/);
  });

  it("describes the sample requests, and the node's responses to them", async () => {
    await node.client.put("a", "v");
    const granted = await fetch(`${node.httpUrl}/lease`, { method: "POST", body: '{"ttl":"1h"}' });
    const { id: lease } = (await granted.json()) as { id: string };
    const successes = new Set<string>();
    // Creations come first, so that reads and deletions find something.
    const order = ["PUT", "POS", "GET", "DEL"];
    const rank = ([name]: readonly [string, unknown]): number => order.indexOf(name.slice(0, 3));
    for (const [name, operation] of Object.entries(operations).sort((a, b) => rank(a) - rank(b))) {
      for (const sample of samples[name] ?? []) {
        const replaced: Record<string, string> = { "128": lease, i: String(successes.size) };
        const { target, body, headers = {} } = sample(((usual) => replaced[String(usual)] ?? usual) as Field);
        const url = new URL(target, node.httpUrl);
        const isJson = typeof body === "object" && !(body instanceof Uint8Array);
        expect(operation.parameters ?? [], name).to.include.members([...url.searchParams.keys()]);
        if (isJson) expectValid(body, operation.body, name);
        if (changesMembers.test(name)) continue;
        const method = name.slice(0, name.indexOf(" "));
        const response = await fetch(url, { method, headers, body: isJson ? JSON.stringify(body) : (body ?? null) });
        const type = response.headers.get("content-type")?.split(";")[0];
        if (response.ok) {
          successes.add(name);
          expectHeadersDescribed(name, response);
          const content = operation.responses[response.status];
          expect(content, `${name}: ${response.status}`).to.not.equal(undefined);
          if (type !== undefined) expect(content, name).to.have.property(type);
          if (type === "application/json") expectValid(await response.json(), content, name);
        }
        if (!response.bodyUsed) await response.body?.cancel();
      }
    }
    expect([...successes])
      .to.have.length.above(30)
      .and.include.members(["POST /txn", "POST /session", "POST /queue/:id/items", "GET /queue/:id/items"]);
  });

  it("describes the headers with which the node of a single app demands its token", async () => {
    const single = await FakeNode.start({ tokens: "required", privateDirectory: "/data" });
    try {
      const { headers } = await fetch(`http://127.0.0.1:${single.port}/status`);
      for (const name of ["WWW-Authenticate", "Balsa-Directory"]) {
        expect(headers.has(name), name).to.equal(true);
        expect(document.components).to.have.nested.property(`responses.Problem.headers.${name}`);
      }
      expectHeadersDescribed("GET /whoami", await fetch(`http://127.0.0.1:${single.port}/whoami`));
    } finally {
      await single.stop();
    }
  });

  it("has redirect and its response wherever the node takes it", async () => {
    for (const [name, { parameters = [] }] of Object.entries(operations)) {
      const [method = "", path = ""] = name.split(" ");
      const target = path.replace(":id", "1").replace("*", "a/b");
      const response = await fetch(`${node.httpUrl}${target}?redirect&surplus`, { method });
      const takesRedirect = (await response.text()).includes("surplus");
      expect(parameters.includes("redirect"), name).to.equal(takesRedirect);
      const responses = document.paths[templateOf(path)]?.[method.toLowerCase()]?.responses ?? {};
      expect(307 in responses, name).to.equal(takesRedirect);
    }
  });

  it("lists only query parameters that the node knows", async () => {
    const rejection = async (method: string, target: string): Promise<string> => {
      const response = await fetch(`${node.httpUrl}${target}`, { method });
      return ((await response.json()) as { detail: string }).detail;
    };
    for (const [name, { parameters = [] }] of Object.entries(operations)) {
      const [method = "", path = ""] = name.replace(":id", "1").replace("*", "a").split(" ");
      const inQuery = parameters.filter((parameter) => !isHeader(parameter));
      if (inQuery.length === 0) continue;
      // The node names the first parameter that it does not know.
      const query = [...new Set(inQuery), "surplus"].map((parameter) => `${parameter}=1`).join("&");
      expect(await rejection(method, `${path}?${query}`), name).to.include('"surplus"');
    }
  });
});
