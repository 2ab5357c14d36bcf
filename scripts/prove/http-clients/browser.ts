/**
 * @module
 * Runs a page in headless Chromium and returns what the page reports.
 */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { createServer, type Server } from "node:http";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { run } from "../../stage/child.ts";

const names: readonly string[] = ["chromium", "chromium-headless-shell", "chromium-browser", "google-chrome"];
const reportMsMax = 60_000;
const quiet: readonly string[] = [
  "--headless",
  "--disable-gpu",
  "--disable-quic",
  "--disable-sync",
  "--disable-background-networking",
  "--disable-component-update",
  "--no-first-run",
  "--remote-debugging-pipe",
];

export interface Browser {
  readonly program: string;
  /** Name and version. */
  readonly title: string;
}

/** Null if no browser is on the PATH. */
export async function findBrowser(): Promise<Browser | null> {
  for (const program of names) {
    const version = await run(program, ["--version"]).catch(() => null);
    if (version !== null) return { program, title: version.stdout.trim().split(" ").slice(0, 2).join(" ") };
  }
  return null;
}

/** Runs `script` in a page of `http://127.0.0.1:<port>`. The script defines `report`, whose result comes back as JSON. */
export async function runInPage(
  { program }: Browser,
  { port, directory, script }: { readonly port: number; readonly directory: string; readonly script: string },
): Promise<unknown> {
  const server = servePage(script);
  const reported = once(server, "report").then(([report]: unknown[]) => report);
  await once(server.listen(port, "127.0.0.1"), "listening");
  // Chromium does not start as root with its sandbox.
  const asRoot = process.getuid?.() === 0 ? ["--no-sandbox"] : [];
  const args = [...quiet, ...asRoot, `--user-data-dir=${join(directory, "browser")}`, `http://127.0.0.1:${port}/`];
  const child = spawn(program, args, { stdio: ["ignore", "ignore", "ignore", "pipe", "pipe"] });
  // Chromium exits when its debugging pipe closes. A signal would reach only the shell script that Debian starts it with.
  const close = (): void => {
    for (const pipe of child.stdio) pipe?.destroy();
  };
  const ended = new Promise<void>((resolve) => {
    child.once("error", () => resolve()).once("close", () => resolve());
  });
  const timer = setTimeout(close, reportMsMax);
  try {
    return await Promise.race([reported, ended.then(() => "the browser ended without a report")]);
  } finally {
    clearTimeout(timer);
    close();
    await ended;
    server.close();
    server.closeAllConnections();
  }
}

/** Emits `report` with the result that the page posts. */
function servePage(script: string): Server {
  const run = `report().catch(String).then((found) => fetch("/", { method: "POST", body: JSON.stringify(found) }));`;
  const server = createServer((request, response) => {
    if (request.method !== "POST") {
      response.writeHead(200, { "content-type": "text/html" }).end(`<script type="module">${script}\n${run}</script>`);
      return;
    }
    void text(request).then((body) => {
      response.end();
      server.emit("report", JSON.parse(body));
    });
  });
  return server;
}
