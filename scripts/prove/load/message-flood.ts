/**
 * @module
 * Floods all nodes with messages that are not durable, small and large, while a client of each node subscribes.
 */

import { sleep } from "../../../src/base/async/timer.ts";
import { BalsaClient } from "../../../src/client/index.ts";
import type { StagedNode } from "../../stage/stage.ts";
import { formatCount } from "../../stage/table.ts";
import { type Check, check } from "../experiment.ts";

/** Each channel has one request in flight. */
const smallChannels = 16;
const largeChannels = 2;

export async function floodWithMessages(nodes: readonly StagedNode[], ms: number): Promise<Check[]> {
  const clients = nodes.map(({ url }) => new BalsaClient({ endpoints: [url] }));
  const texts = [
    ...Array<string>(smallChannels).fill("x".repeat(100)),
    ...Array<string>(largeChannels).fill("x".repeat(1_000_000)),
  ];
  const counts = { published: 0, remote: 0, gaps: 0, disordered: 0 };
  const channels = clients.flatMap((client, home) =>
    texts.map((text, at) => ({ home, text, channel: client.channel<Message>(`flood-${at}`, { durable: false }) })),
  );
  try {
    for (const { home, channel } of channels) {
      const last = new Map<number, number>();
      const onMessage = ({ from, number }: Message): void => {
        if (from !== home) counts.remote += 1;
        if (number <= (last.get(from) ?? -1)) counts.disordered += 1;
        last.set(from, number);
      };
      await channel.subscribe(onMessage, { onGap: () => (counts.gaps += 1) });
    }
    const before = await revisionAt(clients);
    const ended = new AbortController();
    const publishing = channels.map(async ({ home, text, channel }) => {
      for (let number = 0; !ended.signal.aborted; number++) {
        await channel.publish({ from: home, number, text });
        counts.published += 1;
      }
    });
    await Promise.all([...publishing, sleep(ms).then(() => ended.abort())]).finally(() => ended.abort());
    const writes = (await revisionAt(clients)) - before;
    const { published, remote, gaps, disordered } = counts;
    const measured = `${formatCount(remote)} deliveries of ${formatCount(published)} messages; ${gaps} gaps`;
    return [
      check("messages: relayed to other nodes", "some", measured, remote > 0),
      check("messages: repeated or out of order", "0", String(disordered), disordered === 0),
      check("messages: writes that they caused", "0", String(writes), writes === 0),
    ];
  } finally {
    for (const client of clients) client.close();
  }
}

interface Message {
  readonly from: number;
  readonly number: number;
  readonly text: string;
}

async function revisionAt([client]: readonly BalsaClient[]): Promise<number> {
  return (await client?.listPage({ prefix: "balsa/channel/" }))?.revision ?? Number.NaN;
}
