// move.cjs: BALSA_SECRET=$(cat balsa.secret) node move.cjs redis://redis.internal shop.internal:8091
const { BalsaClient } = require("balsa/client");
const Bull = require("bull");
const { move } = require("./move-jobs.mjs");

const old = new Bull("visits", process.argv[2]);
const { BALSA_SECRET: secret, BALSA_TOKEN: token } = process.env;
const client = new BalsaClient({ endpoints: [process.argv[3]], secret, token });
void move(old, old.client, client).then((report) => {
  console.log(report); // The numbers of moved and failed jobs, and the ids of the repeats.
  client.close();
  return old.close();
});
