/**
 * @module
 * Opens a TCP or TLS connection to a peer's address, before the peer handshake.
 */

import { connect, type Socket } from "node:net";
import type { TLSSocket } from "node:tls";
import type { Address } from "../../base/address/address.ts";
import { handshakeFaultOf } from "../../base/tls/fault.ts";
import type { LinkLimits } from "./wire/limits.ts";

export type OpenResult =
  /** `secure` is the same socket, if it has TLS. The socket has an error listener. */
  | { readonly kind: "open"; readonly socket: Socket; readonly secure: TLSSocket | null }
  | { readonly kind: "failed"; readonly reason: string }
  /** The other end accepted the connection, but did not respond in TLS. */
  | { readonly kind: "notTls"; readonly reason: string; readonly isPlain: boolean };

/** Kernel keepalive, for paths that forget idle connections. */
const keepAliveDelayMs = 10_000;

/** OpenSSL's error code for bytes that are not a TLS record. */
const noRecordCode = "ERR_SSL_WRONG_VERSION_NUMBER";

/**
 * `startTls` upgrades the connection; null leaves it plain. Always settles, within the timeouts of both steps. Any
 * socket that is not returned is destroyed. An abort resolves it as failed.
 */
export function openConnection(
  address: Address,
  startTls: ((socket: Socket) => TLSSocket) | null,
  limits: LinkLimits,
  signal: AbortSignal,
): Promise<OpenResult> {
  return new Promise((resolve) => {
    const raw = connect({
      host: address.host,
      port: address.port,
      noDelay: true,
      keepAlive: true,
      keepAliveInitialDelay: keepAliveDelayMs,
    });
    let lastError = { message: "it closed the connection without a response", code: "" };
    let timer = setTimeout(() => fail("no connection in time"), limits.connectTimeoutMs);

    const settle = (opened: OpenResult): void => {
      clearTimeout(timer);
      signal.removeEventListener("abort", onAbort);
      // The error listeners stay: a socket that is being destroyed may still report one.
      if (opened.kind !== "open") raw.destroy();
      resolve(opened);
    };
    const fail = (reason: string): void => settle({ kind: "failed", reason });
    const onAbort = (): void => fail("aborted");
    const onError = (error: NodeJS.ErrnoException): void => {
      lastError = { message: handshakeFaultOf(error), code: error.code ?? "" };
    };
    const onClose = (): void => fail(lastError.message);
    const secure = (start: (socket: Socket) => TLSSocket): void => {
      clearTimeout(timer);
      timer = setTimeout(() => fail("no TLS handshake in time"), limits.handshakeTimeoutMs);
      const socket = start(raw);
      const onEnd = (): void => {
        // Any other OpenSSL code means that the other end did use TLS.
        const isTls = lastError.code.startsWith("ERR_SSL_") && lastError.code !== noRecordCode;
        if (isTls) fail(`the TLS handshake failed: ${lastError.message}`);
        else settle({ kind: "notTls", reason: lastError.message, isPlain: lastError.code === noRecordCode });
      };
      socket.on("error", onError).once("close", onEnd);
      socket.once("secureConnect", () => {
        socket.off("close", onEnd);
        settle({ kind: "open", socket, secure: socket });
      });
    };

    raw.on("error", onError).once("close", onClose);
    raw.once("connect", () => {
      raw.off("close", onClose);
      if (startTls === null) settle({ kind: "open", socket: raw, secure: null });
      else secure(startTls);
    });
    signal.addEventListener("abort", onAbort);
    if (signal.aborted) onAbort();
  });
}
