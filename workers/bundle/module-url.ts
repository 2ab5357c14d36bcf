/**
 * @module
 * Replaces `import.meta.url` in the CommonJS bundles of `dist/threads` and `dist/commonjs` with the URL of the binary.
 * So only modules at the binary's depth, directly in `src/<folder>`, may locate files by their own URL.
 */

import { pathToFileURL } from "node:url";

export const moduleUrl: string = pathToFileURL(`${__dirname}/../src/cli/main.js`).href;
