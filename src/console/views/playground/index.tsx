/**
 * @module
 * The Playground view.
 */

import type { VNode } from "preact";
import { Page } from "../../ui/index.ts";

export function PlaygroundView(): VNode {
  return <Page title="Playground" />;
}

/** Whether this node belongs to a playground. */
export function useHasPlayground(): boolean {
  return document.querySelector('meta[name="balsa-playground"]') !== null;
}
