/**
 * @module
 * The least that an app needs on `node:sqlite`. Every commit is synced, and blocks the app meanwhile. Nothing removes
 * expired rows, and the queue has no leases or retries.
 */

import { DatabaseSync } from "node:sqlite";
import session, { type SessionData } from "express-session";
import { value } from "../redis/queue-backends.ts";
import type { Backend } from "./backend.ts";
import { dayMs } from "./loads.ts";

const schema = `
  PRAGMA journal_mode = WAL;
  PRAGMA synchronous = FULL;
  CREATE TABLE pairs (key TEXT PRIMARY KEY, value TEXT);
  CREATE TABLE sessions (id TEXT PRIMARY KEY, data TEXT, expires INTEGER);
  CREATE TABLE hits (key TEXT PRIMARY KEY, count INTEGER, expires INTEGER);
  CREATE TABLE items (id INTEGER PRIMARY KEY, queue TEXT, state TEXT, value TEXT);
  CREATE INDEX items_in_order ON items (queue, state, id);`;

export function onSqlite(path: string): Backend {
  const database = new DatabaseSync(path);
  database.exec(schema);
  const select = database.prepare("SELECT value FROM pairs WHERE key = ?");
  const replace = database.prepare("REPLACE INTO pairs VALUES (?, ?)");
  const hit = database.prepare(
    "INSERT INTO hits VALUES (?, 1, ?) ON CONFLICT DO UPDATE SET count = count + 1 RETURNING count, expires",
  );
  return {
    get: async (key) => select.get(key),
    put: async (key, text) => replace.run(key, text),
    putAll: async (pairs) =>
      inTransaction(database, () => Object.entries(pairs).map(([key, text]) => replace.run(key, text))),
    sessions: sessionsIn(database),
    limits: {
      increment(key) {
        const row = hit.get(key, Date.now() + dayMs);
        return { totalHits: Number(row?.["count"]), resetTime: new Date(Number(row?.["expires"])) };
      },
    },
    openQueue: queuesIn(database),
  };
}

/** A failure ends the benchmark, so nothing is rolled back. */
function inTransaction<Result>(database: DatabaseSync, run: () => Result): Result {
  database.exec("BEGIN");
  const result = run();
  database.exec("COMMIT");
  return result;
}

function sessionsIn(database: DatabaseSync): session.Store {
  const select = database.prepare("SELECT data FROM sessions WHERE id = ? AND expires > ?");
  const replace = database.prepare("REPLACE INTO sessions VALUES (?, ?, ?)");
  const remove = database.prepare("DELETE FROM sessions WHERE id = ?");
  // It has no `touch`: like Balsa's store, it does not write for each read.
  return new (class extends session.Store {
    get(id: string, done: (error: unknown, data?: SessionData) => void): void {
      const row = select.get(id, Date.now());
      done(null, row && (JSON.parse(String(row["data"])) as SessionData));
    }

    set(id: string, data: SessionData, done?: () => void): void {
      replace.run(id, JSON.stringify(data), Date.now() + dayMs);
      done?.();
    }

    destroy(id: string, done?: () => void): void {
      remove.run(id);
      done?.();
    }
  })();
}

function queuesIn(database: DatabaseSync): Backend["openQueue"] {
  const insert = database.prepare("INSERT INTO items (queue, state, value) VALUES (?, 'waiting', ?)");
  const remove = database.prepare("DELETE FROM items WHERE queue = ? AND state = 'running'");
  const take = database.prepare(`
    UPDATE items SET state = 'running'
    WHERE id IN (SELECT id FROM items WHERE queue = ? AND state = 'waiting' ORDER BY id LIMIT ?) RETURNING value`);
  return (name) => {
    const add = (): unknown => insert.run(name, JSON.stringify(value));
    return {
      add: async () => add(),
      addMany: async (length) => inTransaction(database, () => Array.from({ length }, add)),
      // As in Balsa, one commit ends the last items and takes the next.
      work(concurrency, run) {
        for (;;) {
          const items = inTransaction(database, () => {
            remove.run(name);
            return take.all(name, concurrency);
          });
          if (items.length === 0) return async () => undefined;
          for (const item of items) if (JSON.parse(String(item["value"])) !== null) run();
        }
      },
    };
  };
}
