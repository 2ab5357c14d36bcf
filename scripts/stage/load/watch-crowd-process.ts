/**
 * @module
 * The child process of `openWatchCrowd`. It exits with its parent.
 */

import { IdleWatches } from "./idle-watches.ts";
import type { CrowdOptions } from "./watch-crowd.ts";

const { url, watches } = JSON.parse(process.argv[2] ?? "") as CrowdOptions;
process.once("disconnect", () => process.exit());
await new IdleWatches(url).open(Array.from({ length: watches }, (_, at) => `key=idle/${at}`));
process.send?.("open");
