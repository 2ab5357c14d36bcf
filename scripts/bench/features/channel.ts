/**
 * @module
 * A durable channel beside a Redis stream: messages from one connection to a subscriber on another.
 */

import type { Redis } from "ioredis";
import { inLanes } from "../../stage/concurrency.ts";
import { formatCount } from "../../stage/table.ts";
import type { RecipeCluster } from "../recipes/loads.ts";
import { type Call, type Case, type Item, itemAt, jsonAt, uniqueName } from "./case.ts";

const messagesInFlight = 64;

export interface RedisServers {
  readonly pids: readonly number[];
  /** Opens a connection, which closes with the stage. */
  connect(): Redis;
}

export function channelCase(cluster: RecipeCluster, redis: RedisServers, size: number): Case {
  return {
    title: `${formatCount(size)} messages on a durable channel`,
    size,
    balsa: { name: "Balsa", pids: cluster.pids, prepare: async () => onChannel(cluster, size) },
    peer: { name: "a Redis stream", pids: redis.pids, prepare: async () => onStream(redis, size) },
  };
}

function onChannel(cluster: RecipeCluster, size: number): Call {
  const follower = cluster.connectFollower();
  return async () => {
    const name = uniqueName();
    const received = new Set<number>();
    let onLast = (): void => undefined;
    const last = new Promise<void>((resolve) => (onLast = resolve));
    const subscription = await follower.channel<Item>(name, { durable: true }).subscribe(({ user }) => {
      if (received.add(user).size === size) onLast();
    });
    const channel = cluster.client.channel<Item>(name, { durable: true });
    await Promise.all([last, inLanes(messagesInFlight, size, (at) => channel.publish(itemAt(at)))]);
    await subscription.stop();
    return received.size;
  };
}

function onStream(redis: RedisServers, size: number): Call {
  const [writer, reader] = [redis.connect(), redis.connect()];
  return async () => {
    const name = uniqueName();
    const received = new Set<number>();
    const read = async (): Promise<void> => {
      for (let lastId = "0"; received.size < size;) {
        const streams = await reader.xread("BLOCK", 0, "STREAMS", name, lastId);
        for (const [id, [, json = ""]] of streams?.[0]?.[1] ?? []) {
          received.add((JSON.parse(json) as Item).user);
          lastId = id;
        }
      }
    };
    await Promise.all([read(), inLanes(messagesInFlight, size, (at) => writer.xadd(name, "*", "m", jsonAt(at)))]);
    return received.size;
  };
}
