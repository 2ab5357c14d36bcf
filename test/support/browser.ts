/**
 * @module
 * Starts the machine's Chromium, and records what a page does that it must not.
 */

import { existsSync } from "node:fs";
import { delimiter, join } from "node:path";
import type { Browser, Page } from "playwright-core";

/** The headless shell starts in half the time. */
const names = ["chromium-headless-shell", "chromium", "chromium-browser", "google-chrome"];

/** The path in `CHROMIUM`, or the first on the PATH. Undefined if there is none. */
export function findChromium(): string | undefined {
  const directories = (process.env["PATH"] ?? "").split(delimiter);
  const paths = names.flatMap((name) => directories.map((directory) => join(directory, name)));
  return process.env["CHROMIUM"] ?? paths.find((path) => existsSync(path));
}

export async function launchChromium(executablePath: string): Promise<Browser> {
  // Loaded here, because that takes most of a second, which a skipped test need not spend.
  const { chromium } = await import("playwright-core");
  return await chromium.launch({ executablePath, args: ["--disable-gpu"] });
}

/** Chromium logs every failed request. These are the API's expected responses, and the connections of a killed node. */
const expectedFailure =
  /^Failed to load resource: (?:net::ERR_|the server responded with a status of (?:40[49]|412|50[34]))/;

/**
 * Returns a list that collects exceptions, logged errors, dialogs, and requests to other origins. Chromium logs each
 * violation of the Content-Security-Policy as an error.
 */
export function recordProblems(page: Page, origins: readonly string[]): string[] {
  const problems: string[] = [];
  page.on("pageerror", (error) => problems.push(`exception: ${error.stack}`));
  page.on("console", (message) => {
    const { url } = message.location();
    const isExpected = expectedFailure.test(message.text()) && !/\/ui\b|favicon/.test(url);
    if (message.type() === "error" && !isExpected) problems.push(`logged: ${message.text()} (${url})`);
  });
  page.on("dialog", (dialog) => {
    problems.push(`dialog: ${dialog.message()}`);
    void dialog.dismiss();
  });
  page.on("request", (request) => {
    if (!origins.includes(new URL(request.url()).origin)) problems.push(`request: ${request.url()}`);
  });
  return problems;
}
