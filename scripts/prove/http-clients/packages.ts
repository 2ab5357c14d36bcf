/**
 * @module
 * The HTTP packages that the node is tried with. Those among the development dependencies run on every version of Node.js
 * that Balsa supports. The newest ones are used if this Node.js is new enough for them.
 */

import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import axios from "axios";
import { EventSource } from "eventsource";
import { EventSource as EventSource4 } from "eventsource-4";
import got from "got";
import { messageOf } from "../../../src/base/errors/caught.ts";
import { run } from "../../stage/child.ts";
import { axiosLibrary, type ClientLibrary, gotLibrary, nodeFetch } from "./libraries.ts";

/** The part of EventSource that is used. It is the same in all versions. */
export type EventSourceClass = new (
  url: string,
) => {
  addEventListener(kind: string, listener: (event: { readonly data?: unknown }) => void): void;
  close(): void;
};

export interface ClientPackages {
  readonly libraries: readonly ClientLibrary[];
  /** By name and version. */
  readonly eventSources: readonly (readonly [name: string, constructor: EventSourceClass])[];
  /** Why the newest versions are missing; empty if they are included. */
  readonly without: string;
}

/** These need Node 22. */
const newest = { got: "16.3.2", eventsource: "5.1.7" } as const;
const newestNodeMajor = 22;
const installMsMax = 120_000;

/** The newest packages are installed below `directory`, without their scripts. */
export async function clientPackages(directory: string): Promise<ClientPackages> {
  const [axiosVersion, gotVersion] = [installedVersion("axios"), installedVersion("got")];
  const libraries = [nodeFetch(), axiosLibrary(axios, `axios ${axiosVersion}`), gotLibrary(got, `got ${gotVersion}`)];
  const eventSources = [
    [`eventsource ${installedVersion("eventsource")}`, EventSource],
    [`eventsource ${installedVersion("eventsource-4")}`, EventSource4],
  ] as const;
  if (Number(process.versions.node.split(".")[0]) < newestNodeMajor)
    return { libraries, eventSources, without: `they need Node ${newestNodeMajor}, and this is ${process.version}` };
  try {
    const added = await installNewest(directory);
    return {
      libraries: [...libraries, gotLibrary(added.got, `got ${newest.got}`)],
      eventSources: [...eventSources, [`eventsource ${newest.eventsource}`, added.EventSource]],
      without: "",
    };
  } catch (cause) {
    return { libraries, eventSources, without: `npm cannot install them: ${messageOf(cause).split("\n", 1)[0]}` };
  }
}

interface Newest {
  readonly got: typeof got;
  readonly EventSource: EventSourceClass;
}

async function installNewest(directory: string): Promise<Newest> {
  writeFileSync(join(directory, "package.json"), '{"private":true,"type":"module"}');
  const wanted = Object.entries(newest).map(([name, version]) => `${name}@${version}`);
  const args = ["install", "--prefix", directory, "--ignore-scripts", "--no-audit", "--no-fund", ...wanted];
  await run("npm", args, { cwd: directory, timeoutMs: installMsMax });
  const entry = join(directory, "newest.js");
  writeFileSync(entry, 'export { default as got } from "got";\nexport { EventSource } from "eventsource";\n');
  return (await import(pathToFileURL(entry).href)) as Newest;
}

/** The development dependencies have exact versions. */
function installedVersion(name: string): string {
  const manifest = readFileSync(new URL("../../../../package.json", import.meta.url), "utf8");
  const { devDependencies } = JSON.parse(manifest) as { readonly devDependencies: Readonly<Record<string, string>> };
  return devDependencies[name]?.split("@").at(-1) ?? "unknown";
}
