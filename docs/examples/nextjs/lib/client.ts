import type { AutoInstance } from "balsa";
import { connection } from "next/server";

/** The client of this process's instance. A page that calls this is rendered per request, never in `next build`. */
export async function getClient(): Promise<AutoInstance["client"]> {
  await connection();
  if (globalThis.balsa === undefined) throw new Error("instrumentation.ts has not started Balsa");
  // Next.js runs instrumentation.ts only once. This import evaluates the tasks again after an edit.
  if (process.env.NODE_ENV === "development") await import("./tasks");
  return (await globalThis.balsa).client;
}
