/**
 * @module
 * Experiment: the usual HTTP clients, unchanged, store files and get them back.
 */

import { randomBytes } from "node:crypto";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { freePorts } from "../../stage/ports.ts";
import { localSpecs, type Stage, type StagedNode } from "../../stage/stage.ts";
import { formatCount } from "../../stage/table.ts";
import { type Check, type Experiment, note, same } from "../experiment.ts";
import { findBrowser, runInPage } from "./browser.ts";
import { curlChecks, hasCurl } from "./curl.ts";
import type { ClientLibrary } from "./libraries.ts";
import { clientLibraries } from "./packages.ts";
import { quietWatchCheck } from "./watches.ts";

const fileBytes = 300_000;
const nodeCount = 3;

export const clients: Experiment = {
  name: "clients",
  claim: "The usual HTTP clients work unchanged: files, caches, resumed downloads and watches that were cut off.",
  does:
    `Three nodes; axios, got with its cache, Node's fetch, curl and Chromium put files of ${formatCount(fileBytes)} random bytes at one node ` +
    "and read them at another, as bytes and as JSON in turn; eventsource watches a key while its node is killed.",
  async run(stage: Stage) {
    const [pagePort = 0] = await freePorts(1);
    // The nodes allow CORS requests from a page on that port.
    const nodes = await stage.clusterAt(await localSpecs(nodeCount, ["--cors-origin", `http://127.0.0.1:${pagePort}`]));
    const [first, second, last] = nodes;
    if (first === undefined || second === undefined || last === undefined)
      throw new RangeError("three nodes are needed");
    const directory = (name: string): string => {
      const path = join(stage.directory, name);
      mkdirSync(path);
      return path;
    };
    const checks: Check[] = [];
    for (const [at, library] of clientLibraries().entries())
      checks.push(...(await libraryChecks(library, `/key/clients/${at}`, first, last)));
    if (!(await hasCurl())) checks.push(skipped("curl", "it is not on this machine"));
    else checks.push(...(await curlChecks([first.url, last.url], randomBytes(fileBytes), directory("curl"))));
    checks.push(await browserCheck(first, pagePort, directory("page")));
    checks.push(await quietWatchCheck(last, second));
    return checks;
  },
};

/** Reads the raw value and the JSON record alternately, before and after another client changes the key. */
async function libraryChecks(
  library: ClientLibrary,
  path: string,
  to: StagedNode,
  from: StagedNode,
): Promise<readonly Check[]> {
  const [before, after] = [randomBytes(fileBytes), randomBytes(fileBytes)];
  const [url, source] = [to.url + path, from.url + path];
  await library.put(url, before);
  const first = Buffer.from(await library.get(source));
  let correct = await readAlternately(library, source, before);
  await fetch(url, { method: "PUT", body: after });
  correct += await readAlternately(library, source, after);
  return [
    {
      what: `${library.name}: a file comes back`,
      wanted: `${formatCount(fileBytes)} bytes, as they were`,
      measured: `${formatCount(first.length)} bytes, ${first.equals(before) ? "as they were" : "not as they were"}`,
      holds: first.equals(before),
    },
    same(`${library.name}: value and record in turn`, `${2 * readCount} right`, `${correct} right`),
  ];
}

const readCount = 4;

/** Returns the number of correct responses. */
async function readAlternately(library: ClientLibrary, url: string, bytes: Buffer): Promise<number> {
  let correct = 0;
  for (let read = 0; read < readCount; read++) {
    if (read % 2 === 0) {
      if (bytes.equals(await library.get(url))) correct++;
    } else {
      const record = (await library.getJson(url)) as { readonly valueBase64?: unknown };
      if (record.valueBase64 === bytes.toString("base64")) correct++;
    }
  }
  return correct;
}

async function browserCheck({ url }: StagedNode, port: number, directory: string): Promise<Check> {
  const what = "value and record in turn";
  const browser = await findBrowser();
  if (browser === null) return skipped(`Chromium: ${what}`, "it is not on this machine");
  const correct = ["one", "record of one", "one", "record of one", "two", "record of two", "two"];
  const script = `
    const url = ${JSON.stringify(`${url}/key/clients/browser`)};
    const put = (body) => fetch(url, { method: "PUT", body });
    const value = async () => await (await fetch(url)).text();
    const record = async () => {
      const text = await (await fetch(url, { headers: { accept: "application/json" } })).text();
      return text.startsWith("{") ? "record of " + JSON.parse(text).value : "no record: " + text;
    };
    const report = async () => {
      await put("one");
      const seen = [await value(), await record(), await value(), await record()];
      await put("two");
      return [...seen, await value(), await record(), await value()];
    };`;
  const seen = await runInPage(browser, { port, directory, script });
  const holds = JSON.stringify(seen) === JSON.stringify(correct);
  const wanted = `${correct.length} of ${correct.length} right`;
  return { what: `${browser.title}: ${what}`, wanted, measured: holds ? wanted : `wrong: ${String(seen)}`, holds };
}

function skipped(what: string, why: string): Check {
  return note(what, `skipped: ${why}`);
}
