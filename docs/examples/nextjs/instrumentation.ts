/** Next.js calls this when a server starts, and not in `next build`. */
export async function register(): Promise<void> {
  if (process.env.NEXT_RUNTIME === "nodejs") await import("./lib/tasks");
}
