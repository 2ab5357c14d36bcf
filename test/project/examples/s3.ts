/**
 * @module
 * An example of docs/operate/backup.md, word for word: a test compares them, and the build checks its types.
 */

import { S3Client } from "@aws-sdk/client-s3";
import { auto } from "balsa";
import { s3Backups } from "balsa/s3";

const store = s3Backups(new S3Client({ region: "eu-west-1" }), { bucket: "acme-backups", prefix: "shop" });
const { client } = await auto({ name: "shop", backups: { store, everyMs: 60_000, keep: 10 } });

await client.put("greeting", "hello");
