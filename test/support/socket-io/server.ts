/**
 * @module
 * An app with a Socket.IO server and its own node. It imports only packages, so it also runs beside the installed one.
 */

import { once } from "node:events";
import { createServer } from "node:http";
import { type AutoOptions, auto } from "balsa";
import { createAdapter } from "balsa/socket.io";
import { Server } from "socket.io";

type Respond = (value: unknown) => void;

const { port, options } = JSON.parse(process.argv[2] ?? "") as { port: number; options: AutoOptions };
const { client } = await auto(options);
const server = createServer();
const io = new Server(server, { adapter: createAdapter(client) });
const chat = io.of("/chat");

chat.on("port", (respond: Respond) => respond(port));
chat.on("connection", (socket) => {
  const handle = <T>(event: string, run: (value: T) => unknown): unknown =>
    socket.on(event, async (value: T, respond: Respond) => respond(await run(value)));
  socket.data = { port };
  handle("state", async () => ({
    servers: await chat.adapter.serverCount(),
    voters: (await client.members.list()).filter(({ role }) => role === "voter").length,
    isLeader: (await client.status(new URL(`http://${options.http}`)))["role"] === "leader",
  }));
  handle("join", (room: string) => socket.join(room));
  handle("send", ({ room, value }: { room?: string; value: unknown }) => chat.to(room ?? []).emit("message", value));
  handle("poll", () => chat.timeout(30_000).emitWithAck("poll"));
  handle("sockets", async () => (await chat.fetchSockets()).map(({ data }) => data));
  handle("ports", () => chat.serverSideEmitWithAck("port"));
});
await once(server.listen(port, "127.0.0.1"), "listening");
process.stdout.write("ready\n");
