import { once } from "node:events";
import { createServer } from "node:http";
import { type AddressInfo, connect } from "node:net";
import { runActor } from "../../../src/actors/runtime/entry.ts";

const microtaskMs = 20;

// As ingress, it spends its time in microtasks, each of which leaves an HTTP request unread.
runActor<string | undefined>(async (context) => {
  const { name, config: way, supervisor } = context;
  const stop = async (): Promise<void> => undefined;
  if (name !== "ingress") return { stop };
  const server = createServer((_, response) => response.end()).listen(0, "127.0.0.1");
  await once(server, "listening");
  const socket = connect((server.address() as AddressInfo).port, "127.0.0.1").resume();
  await Promise.all([once(socket, "connect"), once(server, "connection")]);
  let rounds = 0;
  const work = (): void => {
    socket.write("GET / HTTP/1.1\r\nHost: a\r\n\r\n");
    if (++rounds === 3) supervisor.listening(0);
    if (rounds === 3 && way === "fail") context.fail(new Error("planted"));
    for (const endMs = performance.now() + microtaskMs; performance.now() < endMs;);
    setImmediate(() => void Promise.resolve().then(work));
  };
  setImmediate(work);
  return { stop, onThreadExit: () => server.closeAllConnections() };
});
