/**
 * @module
 * The Coordination view.
 */

import type { VNode } from "preact";
import { Page } from "../../ui/index.ts";

export function CoordinationView(): VNode {
  return <Page title="Coordination" />;
}
