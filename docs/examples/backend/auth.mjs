// auth.mjs
import { secondaryStorage } from "balsa/better-auth";
import { betterAuth } from "better-auth";
import { getMigrations } from "better-auth/db/migration";
import { SqliteDialect } from "kysely";
import Database from "libsql";

export async function createAuth(client, baseURL) {
  const options = {
    baseURL,
    database: { type: "sqlite", dialect: new SqliteDialect({ database: new Database("users.db") }) },
    secondaryStorage: secondaryStorage(client),
    session: { storeSessionInDatabase: true },
    emailAndPassword: { enabled: true },
  };
  await (await getMigrations(options)).runMigrations();
  return betterAuth(options);
}
