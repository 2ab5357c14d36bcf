import { startBalsa } from "./start-balsa";

const { client } = await startBalsa();

client.schedule("report", "* * * * *", async () => {
  console.log(`${(await client.getText("visits")) ?? 0} visits`);
});
