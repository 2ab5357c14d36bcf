/**
 * @module
 * `s3://bucket/prefix` as a destination: its syntax, and its requests to a server on loopback.
 */

import dns from "node:dns";
import { once } from "node:events";
import { writeFile } from "node:fs/promises";
import { createServer, type IncomingMessage, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { Readable } from "node:stream";
import { mock } from "node:test";
import { promisify } from "node:util";
import { expect } from "chai";
import { afterEach, describe, it } from "mocha";
import { s3ConfigOf, s3VariablesOf } from "../../../../../scripts/stage/s3-server.ts";
import { checkBackups } from "../../../../../src/auto/backups/check-options.ts";
import { openDestination } from "../../../../../src/auto/backups/destination.ts";
import { usesPathStyle } from "../../../../../src/auto/backups/s3/url-store.ts";
import { temporaryDirectory } from "../../../../support/host/temporary.ts";
import { collect } from "../../../../support/streams.ts";
import { until } from "../../../../support/until.ts";

describe("a bucket's URL", () => {
  const { signal } = new AbortController();
  const original = { ...process.env };
  const destinationOf = (directory: string): unknown => checkBackups({ directory }).destination;

  afterEach(() => {
    for (const name of Object.keys(process.env).filter((each) => each.startsWith("AWS_"))) delete process.env[name];
    Object.assign(process.env, original);
  });

  it("is normalized, and stays a string", () => {
    expect(destinationOf("s3://acme")).to.equal("s3://acme");
    expect(destinationOf("S3://acme/a b/shop/")).to.equal("s3://acme/a b/shop");
    expect(destinationOf('"s3://acme/shop"\r')).to.equal("s3://acme/shop");
  });

  for (const url of ["s3://", "s3:///shop", "s3://key:hunter2@acme/shop", "s3://minio:9000/acme", "s3://acme/a?b=c"]) {
    it(`is not ${url}`, () => {
      expect(() => destinationOf(url))
        .to.throw("backups.directory: the URL has to be s3://bucket or s3://bucket/prefix")
        .with.property("message")
        .that.does.not.include("hunter2");
    });
  }

  it("has no backslash", () => {
    expect(() => destinationOf("s3://acme/apps\\shop")).to.throw("no backslash");
  });

  it("has no other scheme", () => {
    for (const url of ["gs://acme/shop", "https://acme.example/shop", "file:///backups"])
      expect(() => destinationOf(url)).to.throw("backups.directory takes a directory or s3://bucket/prefix");
  });

  it("puts the bucket in the path for an endpoint without TLS, unless a variable decides", () => {
    expect(usesPathStyle({})).to.equal(false);
    expect(usesPathStyle({}, "http://minio:9000")).to.equal(true);
    expect(usesPathStyle({}, "https://b")).to.equal(false);
    expect(usesPathStyle({ AWS_S3_FORCE_PATH_STYLE: "true" }, "https://a")).to.equal(true);
    expect(usesPathStyle({ AWS_S3_FORCE_PATH_STYLE: "false" }, "http://a")).to.equal(false);
    expect(() => usesPathStyle({ AWS_S3_FORCE_PATH_STYLE: "maybe" })).to.throw("has to be true or false");
  });

  /** Runs `use` with the SDK's variables for a server on loopback, which lists one file. */
  async function withServer(
    use: (server: Server, requests: readonly IncomingMessage[]) => Promise<void>,
  ): Promise<void> {
    const requests: IncomingMessage[] = [];
    const listing =
      "<ListBucketResult><IsTruncated>false</IsTruncated><Contents><Key>shop/a</Key></Contents></ListBucketResult>";
    const server = createServer({ keepAliveTimeout: 0 }, (request, response) => {
      requests.push(request);
      request.resume().on("end", () => response.end(request.method === "GET" ? listing : undefined));
    });
    await once(server.listen(0, "localhost"), "listening");
    try {
      const { port } = server.address() as AddressInfo;
      Object.assign(process.env, s3VariablesOf(s3ConfigOf(`http://localhost:${port}`, "owner")));
      await use(server, requests);
    } finally {
      server.close().closeAllConnections();
    }
  }

  it("is reached with the SDK's variables, and leaves no connection open", () =>
    withServer(async (server, requests) => {
      const store = openDestination("s3://acme/shop");
      expect(store.location).to.equal("s3://acme/shop");
      expect(await collect(store.list(signal))).to.deep.equal(["a"]);
      expect(requests).to.have.length(1);
      expect(requests[0]?.url).to.match(/^\/acme\/\?.*prefix=shop%2F/);
      const connections = promisify(server.getConnections.bind(server));
      await until("the connection is closed", async () => ((await connections()) === 0 ? true : undefined));
    }));

  it("has the bucket in the path if the SDK's config file names an endpoint without TLS", () =>
    withServer(async (_, requests) => {
      const directory = temporaryDirectory();
      const AWS_CONFIG_FILE = join(directory, "config");
      await writeFile(AWS_CONFIG_FILE, `[default]\nendpoint_url = ${process.env["AWS_ENDPOINT_URL_S3"]}\n`);
      Object.assign(process.env, { AWS_CONFIG_FILE, AWS_ENDPOINT_URL_S3: "", AWS_ENDPOINT_URL: "" });
      expect(await collect(openDestination("s3://acme/shop").list(signal))).to.deep.equal(["a"]);
      expect(requests[0]?.url).to.match(/^\/acme\/\?/);
    }));

  it("takes a large upload at the endpoint's last address while DNS fails", () =>
    withServer(async (_, requests) => {
      const store = openDestination("s3://acme/shop");
      await collect(store.list(signal));
      const failure = Object.assign(new Error("getaddrinfo EAI_AGAIN"), { code: "EAI_AGAIN" });
      const lookup = mock.method(dns, "lookup", (_host: string, _options: unknown, respond: (error: Error) => void) =>
        process.nextTick(respond, failure),
      );
      try {
        await store.write("a.balsa", Readable.from([Buffer.alloc(3 * 2 ** 20)]), signal);
      } finally {
        lookup.mock.restore();
      }
      expect(requests.map(({ method }) => method)).to.deep.equal(["GET", "PUT"]);
    }));
});
