import { once } from "node:events";
import { createServer } from "node:http2";
import { type AddressInfo, connect, type Socket } from "node:net";
import { runActor } from "../../../src/actors/runtime/entry.ts";

const microtaskMs = 20;
const preface = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
const emptySettings = Buffer.from("000000040000000000", "hex");

/** The frames of `POST /` with a body of one byte. */
function requestOn(stream: number): Buffer {
  const id = stream.toString(16).padStart(8, "0");
  return Buffer.from(`0000060104${id}838684010161` + `0000010001${id}61`, "hex");
}

// As ingress, it spends its time in microtasks, each of which leaves an HTTP/2 request unread.
runActor<string | undefined>(async (context) => {
  const { name, config: way, supervisor } = context;
  const stop = async (): Promise<void> => undefined;
  if (name !== "ingress") return { stop };
  const server = createServer((_, response) => response.end()).listen(0, "127.0.0.1");
  await once(server, "listening");
  const socket = connect((server.address() as AddressInfo).port, "127.0.0.1").setNoDelay();
  const [accepted] = (await once(server, "connection")) as [Socket];
  socket.resume().write(Buffer.concat([Buffer.from(preface), emptySettings, requestOn(1)]));
  await once(server, "request");
  let rounds = 0;
  const work = (): void => {
    socket.write(requestOn(2 * ++rounds + 1));
    if (rounds === 3) supervisor.listening(0);
    if (rounds === 3 && way === "fail") context.fail(new Error("planted"));
    for (const endMs = performance.now() + microtaskMs; performance.now() < endMs;);
    setImmediate(() => void Promise.resolve().then(work));
  };
  setImmediate(work);
  return { stop, onThreadExit: () => accepted.destroy() };
});
