/**
 * @module
 * One watch stream of a store, with the responses that it has received.
 */

import type { Etcd3, IDuplexStream, IEvent, IWatchRequest, IWatchResponse } from "etcd3";
import { eventually } from "../../../scripts/stage/stage.ts";

const responseMsMax = 20_000;

export class WatchStream {
  readonly #stream: IDuplexStream<IWatchRequest, IWatchResponse>;
  /** Responses that create or cancel a watch. */
  readonly #notices: IWatchResponse[] = [];
  /** By watch id: the events of each revision in each response, so that a revision which was split shows. */
  readonly #events = new Map<string, IEvent[][]>();
  #error: Error | undefined;

  private constructor(stream: IDuplexStream<IWatchRequest, IWatchResponse>) {
    this.#stream = stream;
    stream.on("data", (response) => this.#receive(response));
    stream.on("error", (error) => {
      this.#error = error;
    });
  }

  static async open(connection: Etcd3): Promise<WatchStream> {
    return new WatchStream(await connection.watchClient.watch());
  }

  request(request: IWatchRequest): Promise<IWatchResponse | undefined> {
    this.#stream.write(request);
    return this.nextNotice();
  }

  async nextNotice(): Promise<IWatchResponse | undefined> {
    await this.#waitFor(() => this.#notices.length > 0);
    return this.#notices.shift();
  }

  /** Waits for the watch's event at `revision`, if one is given. Removes and returns its events so far. */
  async takeEvents(id: string, revision: number | undefined): Promise<readonly (readonly IEvent[])[]> {
    const received = (): IEvent[][] => this.#events.get(id) ?? [];
    if (revision !== undefined) await this.#waitFor(() => revisionOf(received().at(-1)?.[0]) >= revision);
    const events = received();
    this.#events.delete(id);
    return events;
  }

  close(): void {
    this.#stream.cancel();
  }

  /** After a timeout, the comparison shows what is missing. */
  async #waitFor(condition: () => boolean): Promise<void> {
    await eventually(responseMsMax, () => this.#error !== undefined || condition());
    if (this.#error !== undefined) throw this.#error;
  }

  #receive(response: IWatchResponse): void {
    if (response.created || response.canceled) this.#notices.push(response);
    const { watch_id: id, events } = response;
    const revisions = [...new Set(events.map(revisionOf))];
    const groups = revisions.map((revision) => events.filter((event) => revisionOf(event) === revision));
    this.#events.set(id, [...(this.#events.get(id) ?? []), ...groups]);
  }
}

export function revisionOf(event: IEvent | undefined): number {
  return Number(event?.kv.mod_revision ?? 0);
}
