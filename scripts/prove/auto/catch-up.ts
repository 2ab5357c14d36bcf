/**
 * @module
 * Experiment: newcomers join a cluster of `auto` that has little data and a long history.
 */

import { randomBytes } from "node:crypto";
import { assert } from "../../../src/base/errors/assert.ts";
import { messageOf } from "../../../src/base/errors/caught.ts";
import { BalsaClient } from "../../../src/client/index.ts";
import { NodeTransport } from "../../../src/client/transport/node-transport.ts";
import { formatCount, formatMs } from "../../stage/table.ts";
import { atMost, type Check, type Experiment, note, same, withinMs } from "../experiment.ts";
import { withDeployment } from "./auto.ts";
import type { Deployment, Instance } from "./deployment.ts";

const keys = 100_000;
const valueBytes = 100;
const keysPerRequest = 100;
const writers = 8;
const prefix = "data/";
/** A listing of several pages. */
const listed = { prefix: `${prefix}1`, keys: 11_111 };
/** After this time, a leaving voter gives up. */
const leaveMsMax = 20_000;
/** A full history varies by this much, because it is trimmed in steps. */
const trimmedMebibytesMax = 16;

export const catchUp: Experiment = {
  name: "catch-up",
  claim: "A newcomer costs history only if a leaving voter waits for it, and no reader loses a revision then.",
  does:
    `Three instances get ten rounds of writes to ${formatCount(keys)} keys of ${valueBytes} bytes, ${keysPerRequest} ` +
    "per request. A fourth joins, and leaves again. Then a newcomer starts while a voter is asked to stop. That is " +
    "repeated while a listing at a follower is between two pages.",
  async run(stage, { rounds = 10 }) {
    return await withDeployment(stage, async (deployment, checks) => {
      deployment.logStep("starting three instances");
      await Promise.all([1, 2, 3].map(() => deployment.start().ready));
      const client = clientOf(deployment, deployment.instances);
      stage.defer(() => client.close());
      deployment.logStep("writing");
      await write(client, rounds * keys);
      checks.push(note("the history before", await historySizeOf(deployment, client)));
      checks.push(...(await joinWithoutHurry(deployment, client)));
      deployment.logStep("replacing a voter");
      const [readyMs, leftMs] = await replaceOldest(deployment);
      checks.push(note("the successor is ready", formatMs(readyMs)));
      checks.push(withinMs("the old voter has left", leaveMsMax, leftMs));
      checks.push(note("the history afterwards", await historySizeOf(deployment, client)));
      checks.push(...(await joinDuringListing(deployment, client)));
    });
  },
};

async function joinWithoutHurry(deployment: Deployment, client: BalsaClient): Promise<readonly Check[]> {
  deployment.logStep("starting a newcomer");
  const before = await historyMebibytesAt(deployment, client);
  const newcomer = deployment.start();
  const readyMs = await newcomer.ready;
  const lost = Math.max(0, before - (await historyMebibytesAt(deployment, client)));
  await deployment.stop(newcomer);
  return [
    note("with the whole history, a newcomer is ready", formatMs(readyMs)),
    atMost("MiB of history that it lacks", trimmedMebibytesMax, lost),
  ];
}

/** Resolves with the times until the newcomer is ready, and until the voter has exited. */
async function replaceOldest(deployment: Deployment): Promise<readonly [number, number]> {
  const [oldest] = deployment.instances;
  assert(oldest !== undefined, "the deployment has instances");
  return await Promise.all([deployment.start().ready, deployment.stop(oldest)]);
}

async function joinDuringListing(deployment: Deployment, client: BalsaClient): Promise<readonly Check[]> {
  deployment.logStep("replacing a voter during a listing");
  // The last newcomer does not lead.
  const reader = clientOf(deployment, deployment.instances.slice(-1));
  try {
    const listing = reader.list({ prefix: listed.prefix })[Symbol.asyncIterator]();
    await listing.next();
    await write(client, 2 * keys);
    const [readyMs] = await replaceOldest(deployment);
    return [
      note("with a listing, the successor is ready", formatMs(readyMs)),
      note("the history that the listing keeps", await historySizeOf(deployment, client)),
      same("the listing's other keys", `${listed.keys - 1}`, await countRest(listing).then(String, messageOf)),
    ];
  } finally {
    reader.close();
  }
}

async function countRest(listing: AsyncIterator<unknown>): Promise<number> {
  let count = 0;
  while ((await listing.next()).done !== true) count += 1;
  return count;
}

function clientOf({ secret }: Deployment, instances: readonly Instance[]): BalsaClient {
  return new BalsaClient({ endpoints: instances.map(({ http }) => http), secret }, new NodeTransport({}, { secret }));
}

async function write(client: BalsaClient, count: number): Promise<void> {
  let written = 0;
  const nextPair = (): [string, string] => [
    `${prefix}${written++ % keys}`,
    randomBytes(valueBytes / 2).toString("hex"),
  ];
  const runWriter = async (): Promise<void> => {
    while (written < count) await client.putAll(Object.fromEntries(Array.from({ length: keysPerRequest }, nextPair)));
  };
  await Promise.all(Array.from({ length: writers }, runWriter));
}

/** At the newest instance, because older followers drop their compacted history later. */
async function historyMebibytesAt({ instances }: Deployment, client: BalsaClient): Promise<number> {
  const status = await client.status(new URL(`https://${instances.at(-1)?.http}`));
  const { historyBytes } = status["storage"] as { readonly historyBytes: number };
  return Math.round(historyBytes / 2 ** 20);
}

async function historySizeOf(deployment: Deployment, client: BalsaClient): Promise<string> {
  return `${await historyMebibytesAt(deployment, client)} MiB`;
}
