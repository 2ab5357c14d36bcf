/**
 * @module
 * Runs nginx or Traefik on loopback, with the configuration of docs/operate/proxies.md. Only its addresses are changed.
 */

import { mkdtemp, readFile, rename, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Child, run } from "../../../scripts/stage/child.ts";
import { freePortRange } from "../../../scripts/stage/ports.ts";
import { failureOf, until } from "../../support/until.ts";

export type Program = "nginx" | "traefik";

export interface RealProxy {
  readonly url: string;
  /** Traefik only: removes or restores the route, as a provider does when its containers restart. */
  setRoute(isPresent: boolean): Promise<void>;
  /** Traefik only: the paths to which it has responded 404 for want of a route. */
  unroutedPaths(): readonly string[];
  close(): Promise<void>;
}

export async function isInstalled(program: Program): Promise<boolean> {
  return (await failureOf(run(program, [program === "nginx" ? "-v" : "version"]))) === undefined;
}

/** Resolves once a node responds through it. `nodes` are three addresses, as `host:port`. */
export async function startProxy(program: Program, nodes: readonly string[]): Promise<RealProxy> {
  const address = `127.0.0.1:${await freePortRange(1)}`;
  const url = `http://${address}`;
  const page = (await readFile("docs/operate/proxies.md", "utf8"))
    .replace(/:?8080/g, address)
    .replace(/10\.0\.0\.(\d):8091/g, (_, number) => String(nodes[Number(number) - 1]));
  const cwd = await mkdtemp(join(tmpdir(), "balsa-proxy-"));
  const args = await (program === "nginx" ? prepareNginx : prepareTraefik)(page, cwd);
  // Without the user's variables, which could configure it or name another proxy.
  const child = new Child(program, args, { cwd, env: { PATH: process.env["PATH"] }, ownGroup: true });
  const proxy: RealProxy = {
    url,
    async setRoute(isPresent) {
      const config = blockOf(page, "yaml");
      await writeFile(join(cwd, "next"), isPresent ? config : `http:\n${config.slice(config.indexOf("  services:"))}`);
      await rename(join(cwd, "next"), join(cwd, "balsa.yml"));
      await untilStatus(url, isPresent ? 200 : 404);
    },
    unroutedPaths: () => String(child.output("stdout")).match(/(?<= )\/\S*(?= HTTP\S+ 404 .* "-" "-" \d+ms)/g) ?? [],
    async close() {
      child.process.kill("SIGKILL");
      await child.exited;
      await rm(cwd, { recursive: true, force: true });
    },
  };
  const cause = await failureOf(untilStatus(url, 200));
  if (cause === undefined) return proxy;
  await proxy.close();
  throw new Error(`${program} did not start:\n${String(child.output("both")).slice(0, 2000)}`, { cause });
}

async function prepareNginx(page: string, directory: string): Promise<string[]> {
  const paths = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map((name) => `${name}_temp_path ${name};`);
  const http = `http { access_log off; ${paths.join(" ")}\n${blockOf(page, "nginx")}\n}`;
  await writeFile(join(directory, "nginx.conf"), `daemon off; master_process off; pid nginx.pid; events {} ${http}`);
  return ["-p", directory, "-c", "nginx.conf", "-e", "stderr"];
}

async function prepareTraefik(page: string, directory: string): Promise<string[]> {
  await writeFile(join(directory, "balsa.yml"), blockOf(page, "yaml"));
  const [, ...args] = blockOf(page, "sh").split(" ");
  return [...args, "--global.checkNewVersion=false", "--global.sendAnonymousUsage=false", "--accessLog=true"];
}

function blockOf(page: string, language: string): string {
  const block = page.split(`\`\`\`${language}\n`)[1]?.split("\n```")[0];
  if (block === undefined) throw new Error(`the page has no ${language} block`);
  return block;
}

async function untilStatus(url: string, status: number): Promise<void> {
  const hasStatus = async (): Promise<true | undefined> => {
    const response = await fetch(`${url}/livez`, { method: "HEAD" }).catch(() => undefined);
    return response?.status === status || undefined;
  };
  await until(`the proxy responds ${status}`, hasStatus, 30_000);
}
