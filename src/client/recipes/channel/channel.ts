/**
 * @module
 * Publish and subscribe. A channel is one key: its puts carry the messages, and its history is their order.
 * Messages that are not durable go through the nodes' relay instead, under the same key.
 */

import { formatValue } from "../../../base/errors/format-value.ts";
import { warn } from "../../../base/warn.ts";
import { checkArguments } from "../../check/arguments.ts";
import { checkOptions } from "../../check/options.ts";
import { badRequest, runCall } from "../../support/call-error.ts";
import { encodeJson } from "../../support/json-value.ts";
import { checkFunction, recipePrefixOf } from "../../tasks/options.ts";
import type { TaskRuntime } from "../../tasks/runtime.ts";
import type { Task } from "../../tasks/task.ts";
import type { Publisher } from "./publisher.ts";
import { Receiver } from "./receiver.ts";
import type { RelayFeed } from "./relay-feed.ts";

export interface ChannelOptions {
  /**
   * False keeps published messages off all disks, and is much faster. Such a message arrives at most once, and a
   * subscriber that may have missed some gets `onGap`. Subscribers receive both kinds. Default: true.
   *
   * All channels share the nodes' memory for such messages, hence their limit of 1 MiB. Permissions and errors are
   * those of durable messages.
   */
  readonly durable?: boolean | undefined;
}

export interface Channel<T> {
  /**
   * Sends a JSON value to all subscribers, and resolves when it is committed, or with `durable: false` when a node has
   * accepted it. The messages of one client keep the order of its calls. A message has up to 1 MiB, and a durable one up
   * to 3 MiB if the nodes' `valueBytesMax` allows it.
   *
   * A client holds 32 MiB of unacknowledged messages, and as much again of those above 1 MiB. It rejects more.
   *
   * A message that is not uploaded within `timeoutMs` fails, and so may those behind it on its channel. So before it
   * uploads more than 1 MiB, a client reads the nodes' limit, for which a token needs `observe`.
   *
   * @example
   * await client.channel<string>("news").publish("hello");
   */
  publish(value: T): Promise<void>;
  /**
   * Calls `listener` for every message that is published after this has resolved: once, and in the same order as for all
   * subscribers. If the listener returns a promise, its next call waits for that. Messages that are not durable may be
   * lost, and have an order only for each publisher.
   *
   * A listener that is over 4 MiB behind catches up from the history. If it is still behind when all the history that
   * existed at its first gap has been compacted, it skips to the present, with another gap. A call of the listener that
   * lasts 15 minutes is reported to `onError`.
   *
   * A client needs two connections for every 500 channels that it subscribes to. A channel is one key, which expires a
   * minute after its last message.
   *
   * @example
   * const task = await client.channel<string>("news").subscribe((text) => console.log(text));
   */
  subscribe(listener: (value: T) => unknown, options?: SubscribeOptions): Promise<Task>;
}

export interface SubscribeOptions {
  /**
   * Messages may be lost, by compaction, a replaced cluster, or since they are not durable. If older messages follow
   * from the history, it is called again after them. Default: a warning.
   *
   * After a compaction, delivery resumes at the oldest readable revision, so the next messages may be older than a
   * reloaded state. The subscribers of a durable channel also get the gaps of messages that are not durable, once it
   * has had any. Nodes track this only approximately, so with many such channels, an unaffected one may get the calls
   * too.
   */
  onGap?(this: void): unknown;
  /** Receives what the listener throws, and the errors that the subscription outlasts. Default: a process warning. */
  onError?(this: void, error: unknown): unknown;
}

/** What all channels of one client share. */
export interface ChannelContext {
  readonly runtime: TaskRuntime;
  readonly publisher: Publisher;
  readonly feed: RelayFeed;
}

export function channelKeyOf(prefix: string): string {
  return `${prefix}messages`;
}

/** Throws BAD_REQUEST. */
export function isDurableIn({ durable = true }: ChannelOptions = {}): boolean {
  if (typeof durable === "boolean") return durable;
  throw badRequest(`durable is ${formatValue(durable)}, and has to be true or false`);
}

export function channel<T>(context: ChannelContext, name: string, given?: ChannelOptions | number): Channel<T> {
  const { runtime, publisher } = context;
  // `names.map(client.channel, client)` passes an index.
  const channelOptions = typeof given === "number" || given === null ? undefined : given;
  checkOptions("channel", channelOptions, { known: ["durable"] });
  const isDurable = isDurableIn(channelOptions);
  const key = channelKeyOf(recipePrefixOf("channel", name));
  const label = `channel(${formatValue(name)})`;
  const methods: Channel<T> = {
    async publish(value) {
      checkArguments(arguments, 1, "channel(name).publish(value)", this !== methods);
      await runCall(`${label}.publish`, undefined, () => publisher.publish(key, encodeJson(value), isDurable));
    },
    async subscribe(listener, options = {}) {
      checkArguments(arguments, 2, "channel(name).subscribe(listener, options)");
      return await runCall(`${label}.subscribe`, undefined, async () => {
        checkSubscribe(listener, options);
        const { onGap = () => warnOfGap(label) } = options;
        return await runtime.replacing(label, async () => {
          const receiver = await Receiver.open(context, key, {
            isDurable,
            onMessage: (value) => listener(value as T),
            onGap,
            onReplayed: options.onGap,
          });
          return runtime.start(label, options, (task) => receiver.run(task));
        });
      });
    },
  };
  return methods;
}

export function warnOfGap(label: string): void {
  warn(
    `${label}: messages may be lost, because their history is compacted, the cluster was replaced, or they are not durable`,
  );
}

function checkSubscribe(listener: unknown, options: SubscribeOptions): void {
  const known = ["onGap", "onError"] as const;
  checkFunction("the listener", listener);
  checkOptions("subscribe", options, { known });
  for (const name of known) if (options[name] !== undefined) checkFunction(name, options[name]);
}
