/**
 * @module
 * A LeaseKeepAlive stream. A client renews all its leases on one stream, so the renewals run concurrently and can share a
 * command. The responses keep the order of the requests.
 */

import { keepAliveLeasesMax } from "../../../kv/limits.ts";
import { leaseIdOf } from "../../../kv/rows/lease-id.ts";
import type { EtcdContext } from "../context.ts";
import type { ResponseOf, StreamCall } from "../methods.ts";
import { errorOf, plainWrite, secondsOf } from "./results.ts";

type Stream = StreamCall<"LeaseKeepAlive">["request"];

interface Renewal {
  /** Undefined until the renewal is applied. */
  response: ResponseOf<"LeaseKeepAlive"> | undefined;
}

/** The stream is not read while this many renewals await their responses. */
const pendingMax = keepAliveLeasesMax;

export class KeepAliveStream {
  readonly #context: EtcdContext;
  readonly #stream: Stream;
  /** In request order. */
  readonly #pending: Renewal[] = [];
  #hasRequestEnded = false;

  constructor(context: EtcdContext, stream: Stream) {
    this.#context = context;
    this.#stream = stream;
  }

  start(): void {
    this.#stream.onMessage = ({ id }) => this.#renew(id);
    this.#stream.onRequestEnd = () => {
      this.#hasRequestEnded = true;
      this.#flush();
    };
  }

  /** An unknown lease gets a time to live of 0. Any error ends the stream. */
  #renew(id: bigint): void {
    const renewal: Renewal = { response: undefined };
    if (this.#pending.push(renewal) === pendingMax) this.#stream.pause();
    this.#stream.operation((call) =>
      this.#context.service.leases.keepAlive(call, leaseIdOf(id), plainWrite, (_, revision, result) => {
        if (result.kind !== "leasesRenewed") throw errorOf(result);
        renewal.response = { header: this.#context.header(revision), id, ttl: secondsOf(result.leases[0]?.ttlMs ?? 0) };
        this.#flush();
      }),
    );
  }

  #flush(): void {
    const pending = this.#pending;
    const wasFull = pending.length >= pendingMax;
    for (let response = pending[0]?.response; response !== undefined; response = pending[0]?.response) {
      pending.shift();
      this.#stream.send(response);
    }
    if (this.#hasRequestEnded && pending.length === 0) this.#stream.end();
    else if (wasFull && pending.length < pendingMax) this.#stream.resume();
  }
}
