/**
 * @module
 * The small programs that run in a project where the package was installed.
 */

/** Starts a node, reads what it wrote, and requests its console. */
export const nodeProgram = `import { startNode } from "balsa";
import { textOf } from "balsa/client";
const node = await startNode();
await node.ready();
await node.client.put("greeting", "hello");
const found = await node.client.get("greeting");
if (found === undefined || textOf(found.value) !== "hello") throw new Error("the value did not come back");
if (!(await fetch(node.httpUrl + "/ui/console.js", { method: "HEAD" })).ok) throw new Error("the console is missing");
await node.close();
`;

/** Without LevelDB the client still loads, and `startNode` reports what is missing. */
export const clientProgram = `import { BalsaClient } from "balsa/client";
new BalsaClient({ endpoints: ["127.0.0.1:1"] }).close();
const { startNode } = await import("balsa");
const message = await startNode().then(() => "it started", (cause) => cause.message);
if (!message.includes("npm install level")) throw new Error(message);
`;

/** A CommonJS program. Node's `require` can load ES modules. */
export const commonProgram = `const { startNode } = require("balsa");
const { BalsaClient } = require("balsa/client");
if (typeof startNode !== "function" || typeof BalsaClient !== "function") process.exit(1);
`;

/** Compiled, not run: it needs the types of both entries. */
export const typedProgram = `import { type BalsaNode, startNode } from "balsa";
import { BalsaClient, type KeyValue, textOf } from "balsa/client";

export async function greet(): Promise<string> {
  const node: BalsaNode = await startNode({ id: "n1" });
  const client = new BalsaClient({ endpoints: [node.httpUrl] });
  const found: KeyValue | undefined = await client.get("greeting");
  // @ts-expect-error: a key is text or bytes. Without types nothing would be wrong here.
  await client.get(5);
  return found === undefined ? "" : textOf(found.value);
}
`;
