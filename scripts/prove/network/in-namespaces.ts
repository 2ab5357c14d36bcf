/**
 * @module
 * The first process in a situation's namespaces. Its arguments are the situation's name and a directory. It prints the
 * checks as JSON, and its exit removes all hosts and their processes.
 */

import { messageOf } from "../../../src/base/errors/caught.ts";
import { same } from "../experiment.ts";
import { Router } from "./router.ts";
import { situations } from "./situations.ts";

const [name, directory] = process.argv.slice(2);
const situation = situations.find((each) => each.name === name);
if (situation === undefined || directory === undefined) throw new Error("usage: in-namespaces.ts SITUATION DIRECTORY");
// The input ends if the parent is killed.
process.stdin.resume().on("end", () => process.exit(1));

const router = new Router(directory);
await router.open();
const checks = await situation
  .run(router)
  .catch((cause: unknown) => [same("the situation runs to its end", "yes", messageOf(cause))]);
await router.close();
process.stdout.write(JSON.stringify(checks), () => process.exit(0));
