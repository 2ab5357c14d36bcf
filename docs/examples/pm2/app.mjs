import { createServer } from "node:http";
import { auto } from "balsa";

const balsa = await auto({ name: "shop" });

async function respond(response) {
  // The call waits while the node moves to another process.
  const visits = await balsa.client.increment("visits", 1, { timeoutMs: 30_000 }).catch(() => undefined);
  // A busy keep-alive connection would hold up `server.close`.
  if (!server.listening) response.setHeader("connection", "close");
  response.writeHead(visits === undefined ? 503 : 200).end(`${visits ?? "try again"}\n`);
}

const server = createServer((_request, response) => void respond(response));
server.listen(process.env.PORT ?? 3000, () => process.send?.("ready"));

async function shutDown() {
  await new Promise((resolve) => server.close(resolve));
  await balsa.close();
  process.exit(0);
}
process.once("SIGINT", () => void shutDown());
