// Starts the World: on PostgreSQL if the SDK's variable names it, and otherwise on `auto`.
import { auto } from "balsa";
import { startWorld } from "balsa/workflow";
import { getWorld } from "workflow/runtime";

async function startOnPostgres() {
  await (await getWorld()).start();
}

async function startOnBalsa(nitro) {
  const settings = JSON.parse(process.env.APP_SETTINGS);
  const starting = auto(settings.auto);
  const [balsa, world] = await Promise.all([starting, startWorld(starting, settings.world)]);
  nitro.hooks.hook("close", async () => {
    await world.close();
    await balsa.close();
  });
  globalThis.nodeStatus = () => balsa.client.status(new URL(`https://${settings.auto.http}`));
}

// oxlint-disable-next-line import/no-default-export
export default function plugin(nitro) {
  process.once("disconnect", () => process.exit(1));
  process.channel.unref();
  (process.env.WORKFLOW_TARGET_WORLD ? startOnPostgres() : startOnBalsa(nitro)).then(
    () => process.stdout.write("ready id=app http=- raft=-\n"),
    (error) => {
      process.stderr.write(`${error.message}\n`);
      process.exit(1);
    },
  );
}
