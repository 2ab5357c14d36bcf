/**
 * @module
 * Replaces `recipe-client.ts` in `dist/threads/basic-commands.cjs`, whose commands use no recipe. The recipes
 * are more than half of the client's code.
 */

import type { ClusterLink } from "./call/cluster-link.ts";
import { type ClientInternals, setInternalsOf } from "./internals.ts";
import { KeyClient } from "./key-client.ts";

export class RecipeClient extends KeyClient {
  constructor(link: ClusterLink) {
    super(link);
    setInternalsOf(this, { link } as ClientInternals);
  }
}
