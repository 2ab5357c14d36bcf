/**
 * @module
 * An instance's default addresses: its own entry in the list of peers for `http`, and the next port for `raft`.
 */

import { isIP } from "node:net";
import { type Address, formatAddress, isLoopback, isUnspecified, parseAddress } from "../base/address/address.ts";
import { StartError } from "../base/errors/balsa-error.ts";
import type { NodeOptions, StartOptions } from "../cluster/options/options.ts";
import { type AddressWait, addressWaitMs } from "./setup/address-wait.ts";
import { canonicalAddress } from "./setup/canonical-address.ts";
import { machine, type Network } from "./setup/machine.ts";

export type InstanceAddresses = Required<Pick<NodeOptions, "http" | "raft" | "advertiseHttp" | "advertiseRaft">>;

export interface AddressRequest {
  readonly given: Partial<InstanceAddresses>;
  readonly peers: readonly string[];
  /** Whether the list cannot change, so that waiting for another is pointless. */
  readonly isFixed: boolean;
  /** The advertised `http` address with which the instance was last ready. It is preferred among several local entries. */
  readonly previous?: string | undefined;
  /** The list of peers at that time. */
  readonly previousPeers?: readonly string[] | undefined;
  /** Whether the options allow addresses outside loopback. Default: false. */
  readonly mayListenOutside?: boolean;
  /** Whether this process has been ready before, so that `previous` is known to work. Default: false. */
  readonly isTakeOver?: boolean;
  /** The same object for all attempts of a start. Default: no wait for a network that is still coming up. */
  readonly wait?: AddressWait;
  /** Ends the connections to peers. */
  readonly signal?: AbortSignal;
}

/** One way to be reached: the advertised address, and the host to listen on for it. */
interface Candidate extends Address {
  readonly listenHost: string;
}

interface Search {
  readonly candidates: readonly Candidate[];
  /** What may still yield a candidate. */
  readonly waitsFor?: string;
}

interface ListenFailure {
  readonly code: string;
  readonly message: string;
}

const waitLimit = `${addressWaitMs / 1_000} s`;

/** The addresses among these options, in canonical form. */
export function givenAddresses({ http, raft, advertiseHttp, advertiseRaft }: StartOptions): Partial<InstanceAddresses> {
  return Object.fromEntries(
    Object.entries({ http, raft, advertiseHttp, advertiseRaft }).flatMap(([option, text]) =>
      text === undefined ? [] : [[option, canonicalAddress(text)]],
    ),
  );
}

/** Returns the addresses, or what to wait for. Throws a StartError if waiting cannot help. */
export async function chooseAddresses(
  request: AddressRequest,
  network: Network = machine,
): Promise<InstanceAddresses | { readonly waitsFor: string }> {
  const { given, previous, isFixed, isTakeOver = false, wait } = request;
  const http = parseAddress(given.http ?? "");
  const stated = parseAddress(given.advertiseHttp ?? "") ?? (http === null || isUnspecified(http.host) ? null : http);
  const { candidates, waitsFor }: Search =
    stated === null ? await findInList(request, network) : await findStated(stated, request, network);
  const isPrevious = (candidate: Candidate): number => Number(formatAddress(candidate) === previous);
  const failures: ListenFailure[] = [];
  for (const candidate of candidates.toSorted((one, other) => isPrevious(other) - isPrevious(one))) {
    const addresses = await tryCandidate(candidate, given, network);
    if (!("code" in addresses)) return addresses;
    failures.push(addresses);
  }
  const [failure] = failures;
  const reason = failure?.message ?? "the list of peers has no address of this machine";
  if (waitsFor !== undefined) return { waitsFor };
  // Another instance on this machine may have the only local entry until the list changes.
  if (!isFixed && (failure === undefined || (http === null && stated === null))) return { waitsFor: reason };
  // A link may have no carrier yet, an IPv6 address may be tentative, and a name may still have its old address.
  const missing = failure === undefined ? reason : failures.find(({ code }) => code === "EADDRNOTAVAIL")?.message;
  // A take-over is repeated after any error, and `close` would wait for one that waits here.
  if (missing !== undefined && !isTakeOver && wait?.mayWaitFor("ownAddress") === true)
    return { waitsFor: `${missing}. The network may still be coming up: the instance tries again for ${waitLimit}` };
  if (failure !== undefined) throw new StartError(reason);
  throw new StartError(`${reason}: add this instance to peers, or name its address there with advertiseHttp`);
}

/**
 * An advertised address may be that of a proxy or a NAT, so the instance listens on all of its own, in the family of
 * that address. The peers show the family of a name that cannot be resolved.
 */
async function findStated(address: Address, request: AddressRequest, network: Network): Promise<Search> {
  const { given, peers, isTakeOver = false, wait } = request;
  const at = (listenHost: string): Search => ({ candidates: [{ ...address, listenHost }] });
  if (given.http !== undefined || isLoopback(address.host)) return at(address.host);
  const own = await network.resolve(address.host);
  const resolvePeer = (peer: string) => network.resolve(parseAddress(peer)?.host ?? peer);
  const ips = own.length > 0 ? own : (await Promise.all(peers.map(resolvePeer))).flat();
  if (ips.length === 0 && !isTakeOver && wait?.mayWaitFor("ownAddress") === true)
    return {
      candidates: [],
      waitsFor: `${address.host} cannot be resolved. After ${waitLimit}, the instance uses IPv4`,
    };
  const ipv6 = ips.filter((ip) => isIP(ip) === 6);
  // Behind a proxy with both families, the machine itself may lack IPv6.
  return at(ipv6.some((ip) => ipv6.length === ips.length || network.isLocal(ip)) ? "::" : "0.0.0.0");
}

async function findInList(request: AddressRequest, network: Network): Promise<Search> {
  const { given, peers, isFixed, mayListenOutside = false } = request;
  const port = parseAddress(given.http ?? "")?.port;
  const listed = peers.flatMap((peer) => parseAddress(peer) ?? []);
  const entries = await Promise.all(
    listed.map(async (entry) => ({ ...entry, ips: await network.resolve(entry.host) })),
  );
  const own = entries.filter(({ ips }) => ips.some((ip) => network.isLocal(ip)));
  const remote = entries.flatMap((entry) => (own.includes(entry) ? [] : entry.ips.map((host) => ({ ...entry, host }))));
  const unresolved = entries.find(({ ips }) => ips.length === 0);
  const hasRemote = remote.length > 0 || (unresolved !== undefined && mayListenOutside);
  const ownIps = new Set(own.flatMap(({ ips }) => ips.filter((ip) => network.isLocal(ip) && !isLoopback(ip))));
  const candidates = own.flatMap(({ host, port: listedPort, ips }): Candidate[] => {
    if (port !== undefined && port !== listedPort) return [];
    const [ip = host] = ips.filter((each) => network.isLocal(each)).sort((one, other) => isIP(one) - isIP(other));
    // Debian resolves a machine's own name to 127.0.1.1, and others resolve it differently.
    if (isLoopback(ip) && !isLoopback(host) && hasRemote) return [{ host, port: listedPort, listenHost: "0.0.0.0" }];
    // With an A and an AAAA record, the instance must respond at both.
    const isDualStack = new Set([...ownIps].map(isIP)).size > 1;
    return [{ host, port: listedPort, listenHost: isDualStack ? "::" : ip }];
  });
  if (candidates.length > 0) return { candidates };
  if (isFixed) return unresolved ? { candidates, waitsFor: `${unresolved.host} cannot be resolved` } : { candidates };
  // DNS may list a new instance seconds after its start. It can join meanwhile.
  const ports = new Set(port === undefined ? listed.map((entry) => entry.port) : [port]);
  const [onlyPort] = ports.size === 1 ? ports : [];
  if (onlyPort === undefined) return { candidates };
  // A listed address of this machine shows that its network is up.
  return await findUnlisted({ remote, port: onlyPort, isNetworkUp: own.length > 0 }, request, network);
}

/**
 * The local address from which the others are reached. A route alone does not show it: until a private network is up,
 * the default route covers its addresses too. Behind NAT, though, no instance is listed under a local address, so one
 * has to be the first to listen. It does so at once if a route has the address with which it was last ready.
 */
async function findUnlisted(
  { remote, port, isNetworkUp }: { remote: readonly Address[]; port: number; isNetworkUp: boolean },
  request: AddressRequest,
  network: Network,
): Promise<Search> {
  const { previous, mayListenOutside = false, isTakeOver = false, wait, signal } = request;
  const at = (host?: string): Search => ({ candidates: host === undefined ? [] : [{ host, port, listenHost: host }] });
  const routed = remote[0] === undefined ? undefined : await network.sourceFor(remote[0].host);
  if (isNetworkUp || !mayListenOutside || wait === undefined) return at(routed);
  const sources = await Promise.all(remote.map(({ host }) => network.sourceFor(host)));
  const proven = sources.find((host) => host !== undefined && formatAddress({ host, port }) === previous);
  if (isTakeOver && proven !== undefined) return at(proven);
  const known = (await network.acceptedSource(remote, signal)) ?? (mayHaveMoved(request) ? undefined : proven);
  if (known !== undefined || routed === undefined || !wait.mayWaitFor("connection")) return at(known ?? routed);
  return {
    candidates: [],
    waitsFor:
      "the list of peers has no address of this machine, and no listed peer accepts a connection. " +
      `After ${waitLimit}, the instance uses ${routed}. Behind NAT, set advertiseHttp to avoid this wait`,
  };
}

/**
 * Whether the cluster may have moved to another network, which is not up yet: every entry of the list has changed, and
 * the instance was listed under its own address, so it was not behind NAT.
 */
function mayHaveMoved({ peers, previous = "", previousPeers = [] }: AddressRequest): boolean {
  return previousPeers.includes(previous) && !peers.some((peer) => previousPeers.includes(peer));
}

/** Returns the addresses if both ports are free, else why one is not. */
async function tryCandidate(
  candidate: Candidate,
  given: Partial<InstanceAddresses>,
  network: Network,
): Promise<InstanceAddresses | ListenFailure> {
  const http = parseAddress(given.http ?? "") ?? { host: candidate.listenHost, port: candidate.port };
  const raft = parseAddress(given.raft ?? "") ?? { host: http.host, port: http.port === 0 ? 0 : http.port + 1 };
  const [httpPort, raftPort] = await Promise.all([network.probe(http), network.probe(raft)]);
  if (typeof httpPort === "string")
    return { code: httpPort, message: `http ${formatAddress(http)} cannot be used: ${httpPort}` };
  if (typeof raftPort === "string") {
    const advice = given.raft === undefined ? ". It is the port after that of http: name another with raft" : "";
    return { code: raftPort, message: `raft ${formatAddress(raft)} cannot be used: ${raftPort}${advice}` };
  }
  const raftHost = given.raft === undefined || isUnspecified(raft.host) ? candidate.host : raft.host;
  return {
    http: formatAddress({ ...http, port: httpPort }),
    raft: formatAddress({ ...raft, port: raftPort }),
    advertiseHttp: formatAddress({ ...candidate, port: candidate.port === 0 ? httpPort : candidate.port }),
    advertiseRaft: given.advertiseRaft ?? formatAddress({ host: raftHost, port: raftPort }),
  };
}
