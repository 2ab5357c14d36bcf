/**
 * @module
 * One Socket.IO server of the benchmark, on Balsa or on Redis. It broadcasts what a client sends, and prints a line
 * when it is ready.
 */

import { once } from "node:events";
import { createServer } from "node:http";
import { Server } from "socket.io";
import type { AutoOptions } from "../../../src/index.ts";
import type { AppSettings } from "./app.ts";

/** Counts the servers that hold the data. */
type CountCopies = () => Promise<number>;

async function onBalsa(io: Server, options: AutoOptions, durable: boolean | undefined): Promise<CountCopies> {
  const { auto } = await import("../../../src/index.ts");
  const { createAdapter } = await import("../../../src/adapters/socket-io/index.ts");
  const { client } = await auto(options);
  io.adapter(createAdapter(client, { durable }));
  return async () => (await client.members.list()).filter(({ role }) => role === "voter").length;
}

async function onRedis(io: Server, port: number): Promise<CountCopies> {
  const { createClient } = await import("redis");
  const { createAdapter } = await import("@socket.io/redis-adapter");
  const client = await createClient({ socket: { host: "127.0.0.1", port } }).connect();
  io.adapter(createAdapter(client, await client.duplicate().connect()));
  return async () => (await client.info("replication")).split("state=online").length;
}

const { port, backend, durable } = JSON.parse(process.env["APP_SETTINGS"] ?? "") as AppSettings;
const io = new Server();
const countCopies = await ("balsa" in backend ? onBalsa(io, backend.balsa, durable) : onRedis(io, backend.redisPort));
io.on("connection", (socket) => socket.on("send", (message: unknown) => io.emit("message", message)));
const server = createServer((_, response) => {
  // The setup is complete when this server also knows the other two.
  void Promise.all([countCopies(), io.sockets.adapter.serverCount()]).then((counts) =>
    response.end(String(Math.min(...counts))),
  );
});
io.attach(server);
await once(server.listen(port, "127.0.0.1"), "listening");
const { user, system } = process.cpuUsage();
process.stdout.write(`ready after ${Math.round((user + system) / 1_000)} ms of CPU time\n`);
