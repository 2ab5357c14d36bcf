/**
 * @module
 * Parses and formats addresses: `host:port`, with brackets around an IPv6 host.
 */

export interface Address {
  /** A name, resolved again for each connection, or an IP address without brackets. */
  readonly host: string;
  readonly port: number;
}

const pattern = /^(?:\[([0-9A-Fa-f:.]{2,45}(?:%[A-Za-z0-9]{1,15})?)\]|([A-Za-z0-9._-]{1,253})):(\d{1,5})$/;

/** Null unless the text is `host:port` with a port from 0 to 65535. For listening, 0 means any free port. */
export function parseAddress(text: string): Address | null {
  const match = pattern.exec(text);
  const host = match?.[1] ?? match?.[2];
  const port = Number(match?.[3]);
  return host === undefined || !(port <= 65_535) ? null : { host, port };
}

/** Like `parseAddress`, but also null for port 0, which cannot be dialled. */
export function parseDialledAddress(text: string): Address | null {
  const address = parseAddress(text);
  return address === null || address.port === 0 ? null : address;
}

export function formatAddress({ host, port }: Address): string {
  return host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`;
}

// Only these hosts are certain to be this machine: a name other than `localhost` may resolve to anything.

const mapped = /^::ffff:/;
const loopback = /^(?:localhost|::1|127(?:\.\d{1,3}){3})$/;

/** `host` is a name or an IP address in lower case, without brackets; an IPv4 address may be mapped into IPv6. */
export function isLoopback(host: string): boolean {
  return loopback.test(host.replace(mapped, ""));
}

// An unspecified host means every address of a machine. A node can listen on it, but cannot advertise it.

/** `host` is without brackets. */
export function isUnspecified(host: string): boolean {
  return host === "0.0.0.0" || /^[0:]+$/.test(host);
}
