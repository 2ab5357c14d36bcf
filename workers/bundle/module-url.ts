/**
 * @module
 * What stands for `import.meta.url` in the bundles of `dist/threads`, which are CommonJS: the binary's. So only modules that
 * lie as deep as it does, in `src/<folder>`, may find files by their own URL.
 */

import { pathToFileURL } from "node:url";

export const moduleUrl: string = pathToFileURL(`${__dirname}/../src/cli/main.js`).href;
