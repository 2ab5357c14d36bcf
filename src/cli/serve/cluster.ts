/**
 * @module
 * `balsa cluster`: reads its settings and runs the launcher.
 */

import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { type Address, isLoopback, parseAddress } from "../../base/address/address.ts";
import { StartError } from "../../base/errors/balsa-error.ts";
import { shellWord } from "../../base/errors/shell-word.ts";
import { type LaunchOptions, launch } from "../../cluster/launch/launcher.ts";
import { JsonLog, type LauncherLog, PrefixedLog } from "../../cluster/launch/launcher-log.ts";
import { configPathOf, readSettings } from "../args/config-file.ts";
import { isStream, readSmallFile } from "../args/file-name.ts";
import { type Flags, type Settings, UsageError } from "../args/resolve.ts";
import { secretOf } from "../args/secret-flags.ts";
import { clusterSettings, secretSetting, serveSettings, tlsSettings } from "../args/settings.ts";
import { tlsOptionsOf } from "../args/tls-flags.ts";
import { hasColor } from "../io/terminal.ts";

const nodesMax = 9;
const clientCaSettings = serveSettings.filter(({ name }) => name === "etcd-client-ca");

export async function cluster(flags: Flags): Promise<number> {
  const settings = readSettings(clusterSettings, flags);
  const nodes = settings.count("nodes");
  const httpPort = settings.count("http-port");
  const raftPort = settings.count("raft-port");
  if (nodes < 1 || nodes > nodesMax) throw new UsageError(`--nodes: ${nodes} is not between 1 and ${nodesMax}`);
  requirePorts("--http-port", httpPort, nodes);
  requirePorts("--raft-port", raftPort, nodes);
  requireApart(["--http-port", httpPort], ["--raft-port", raftPort], nodes);
  const etcd = etcdAddressOf(settings);
  if (etcd !== undefined) {
    const flag = settings.has("etcd-port") ? "--etcd-port" : "--etcd";
    requirePorts(flag, etcd.port, nodes);
    requireApart(["--http-port", httpPort], [flag, etcd.port], nodes);
    requireApart(["--raft-port", raftPort], [flag, etcd.port], nodes);
  }
  const log = logOf(settings.text("log-format"));
  // The nodes inherit the environment and the config file, so one certificate for the client port enables TLS on all of
  // them.
  const { tls, peerTls } = tlsOptionsOf(readSettings(tlsSettings, flags), () => undefined);
  const sources = [tls, peerTls].flatMap((files) => [files?.cert, files?.key, files?.ca]);
  if (sources.some((source) => typeof source === "object"))
    throw new UsageError("the TLS files of a cluster cannot be stdin or pipes, because each node reads them");
  const usesSecret = inheritsSecret(flags);
  const isSecure = usesSecret || (tls !== undefined && (tls.mode ?? "required") === "required");
  const playground = settings.switch("playground");
  const ui = !settings.switch("no-ui");
  if (playground && !ui) throw new UsageError("--playground is a view of the console, which --no-ui turns off");
  if (playground) requirePlainLoopback(flags, etcd, isSecure);
  const curl = isSecure && typeof tls?.ca === "string" ? `curl --cacert ${shellWord(tls.ca)}` : "curl";
  const data = settings.text("data") ?? "./data";
  return await launchOrExplain({
    nodes,
    httpPort,
    raftPort,
    etcd,
    // A remaining ~ names an existing directory. A node whose subdirectory is new must not expand it.
    data: data.startsWith("~") ? resolve(data) : data,
    leaseReads: settings.switch("lease-reads"),
    logLevel: settings.text("log-level") ?? "info",
    logFormat: settings.text("log-format") ?? (process.stderr.isTTY ? "pretty" : "json"),
    log,
    config: configForNodes(configPathOf(flags)),
    scheme: isSecure ? "https" : "http",
    hasEtcdClientCa: readSettings(clientCaSettings, flags).has("etcd-client-ca"),
    curl: usesSecret ? undefined : curl,
    ui,
    playground,
  });
}

/** The first node's address for etcd's clients. `--etcd` counts too, because every node would inherit its variable. */
function etcdAddressOf(settings: Settings): Address | undefined {
  if (settings.has("etcd-port")) return { host: "127.0.0.1", port: settings.count("etcd-port") };
  const text = settings.text("etcd");
  const address = text === undefined ? undefined : parseAddress(text);
  if (address === null) throw new UsageError(`--etcd: ${JSON.stringify(text)} is not host:port (as 127.0.0.1:2379)`);
  return address;
}

/** The playground is for a cluster that nothing outside this machine uses. Its own port has no TLS. */
function requirePlainLoopback(flags: Flags, etcd: Address | undefined, isSecure: boolean): void {
  if (isSecure) throw new UsageError("--playground serves plain HTTP on loopback: start it without TLS or a secret");
  const advertised = readSettings(
    serveSettings.filter(({ name }) => name.startsWith("advertise-")),
    flags,
  );
  const hosts = advertised.entries().map(([name, text]) => [name, parseAddress(String(text))?.host] as const);
  for (const [name, host] of [["etcd", etcd?.host] as const, ...hosts]) {
    if (host !== undefined && !isLoopback(host))
      throw new UsageError(`--playground works on loopback only, but --${name} has the host ${host}`);
  }
}

/** Whether the nodes find a secret in the environment or the config file. */
function inheritsSecret(flags: Flags): boolean {
  const settings = readSettings([secretSetting], flags);
  const path = settings.text("secret-file");
  if (path !== undefined && isStream(path))
    throw new UsageError("the secret file of a cluster cannot be stdin or a pipe, because each node reads it");
  return secretOf(flags, settings) !== undefined;
}

/** Each node reads the config file itself, so one from a stream is copied to a private file until this process exits. */
function configForNodes(path: string | undefined): string | undefined {
  if (path === undefined || !isStream(path)) return path;
  const directory = mkdtempSync(join(tmpdir(), "balsa-config-"));
  process.on("exit", () => rmSync(directory, { recursive: true, force: true }));
  const copy = join(directory, "config.json");
  writeFileSync(copy, readSmallFile(path, "--config"));
  return copy;
}

/** With an explicit `json` format, each line is pure JSON. Otherwise each line is prefixed with its node's name. */
function logOf(format: string | undefined): LauncherLog {
  const write = (text: string): void => void process.stderr.write(text);
  if (format === "json") return new JsonLog(write);
  return new PrefixedLog(write, hasColor(process.stderr));
}

/** Reports a StartError through the log, in the log's format. */
async function launchOrExplain(options: LaunchOptions): Promise<number> {
  try {
    return await launch(options);
  } catch (cause) {
    if (!(cause instanceof StartError)) throw cause;
    options.log.write("error", cause.message);
    return 1;
  }
}

type FirstPort = readonly [flag: string, port: number];

function requireApart([flag, port]: FirstPort, [otherFlag, otherPort]: FirstPort, nodes: number): void {
  if (Math.abs(port - otherPort) < nodes)
    throw new UsageError(`${flag} ${port} and ${otherFlag} ${otherPort} are less than ${nodes} apart`);
}

function requirePorts(flag: string, first: number, count: number): void {
  const last = first + count - 1;
  if (first < 1 || last > 65_535) throw new UsageError(`${flag}: ${first} to ${last} are not all ports (1 to 65535)`);
}
