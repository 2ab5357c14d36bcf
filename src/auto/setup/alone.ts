/**
 * @module
 * The addresses of an instance that runs alone, and the line that it prints.
 */

import { join } from "node:path";
import { parseAddress } from "../../base/address/address.ts";
import { StartError } from "../../base/errors/balsa-error.ts";
import { chooseAddresses, type InstanceAddresses } from "../addresses.ts";
import type { Owner } from "../directory.ts";

export const alonePrefix = "running alone: ";

export function aloneLine(
  { name, url, isPrivate }: Owner,
  directory: string,
  skipsBackups = false,
  hasConsole = true,
): string {
  const token = isPrivate === true ? `. Its token is in ${join(directory, "auto", "token")}` : "";
  const ui = hasConsole ? `. Its console is at ${url}/ui` : "";
  const backups = skipsBackups ? ". It saves no backups, because BALSA_BACKUP_DIR is not set" : "";
  return `${alonePrefix}"${name}" is at ${url}, with its data in ${directory}${backups}. Set BALSA_PEER to form a cluster${token}${ui}`;
}

/** The ports of the directory's last run if they are free, else any. Throws a StartError if a given port is taken. */
export async function chooseAloneAddresses(
  given: Partial<InstanceAddresses>,
  last: Owner | null,
): Promise<InstanceAddresses> {
  try {
    return await addressesAt(given, portOf(last?.httpAddr), portOf(last?.raftAddr));
  } catch {
    return await addressesAt(given, 0, 0);
  }
}

function portOf(address = ""): number {
  return parseAddress(address)?.port ?? 0;
}

async function addressesAt(
  given: Partial<InstanceAddresses>,
  httpPort: number,
  raftPort: number,
): Promise<InstanceAddresses> {
  const http = given.http ?? given.advertiseHttp ?? `127.0.0.1:${httpPort}`;
  const raft = given.raft ?? given.advertiseRaft ?? `127.0.0.1:${raftPort}`;
  const chosen = await chooseAddresses({ given: { ...given, http, raft }, peers: [], isFixed: true });
  if ("waitsFor" in chosen) throw new StartError(chosen.waitsFor);
  return chosen;
}
