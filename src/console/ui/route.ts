/**
 * @module
 * Routes in the URL's fragment, as in `/ui#/keys?prefix=jobs/`. The node never sees them.
 */

import { useEffect, useState } from "preact/hooks";

export interface ViewRoute {
  /** The segments of the path: `["admin", "tokens"]` for `#/admin/tokens`. */
  readonly path: readonly string[];
  readonly params: URLSearchParams;
}

type Params = Readonly<Record<string, string | undefined>>;

export function parseRoute(hash: string): ViewRoute {
  const [, path = "", query = ""] = /^#?([^?]*)\??(.*)$/s.exec(hash) ?? [];
  return { path: path.split("/").filter((segment) => segment !== ""), params: new URLSearchParams(query) };
}

/** The `href` of a route. Omits undefined parameters. */
export function hrefOf(path: string, params: Params = {}): string {
  const pairs = Object.entries(params).flatMap(([name, value]) => (value === undefined ? [] : [[name, value]]));
  const query = new URLSearchParams(pairs).toString().replaceAll("%2F", "/");
  return `#${path}${query === "" ? "" : `?${query}`}`;
}

/** With `replace`, the current entry of the browser's history is replaced. */
export function navigate(href: string, { replace = false }: { readonly replace?: boolean } = {}): void {
  if (replace) location.replace(href);
  else location.assign(href);
}

/** Changes parameters of the present route, without a new entry in the browser's history. Undefined removes one. */
export function replaceParams(changes: Params): void {
  const { path, params } = parseRoute(location.hash);
  navigate(hrefOf(`/${path.join("/")}`, { ...Object.fromEntries(params), ...changes }), { replace: true });
}

export function useRoute(): ViewRoute {
  const [hash, setHash] = useState(location.hash);
  useEffect(() => {
    const update = (): void => setHash(location.hash);
    update();
    addEventListener("hashchange", update);
    return () => removeEventListener("hashchange", update);
  }, []);
  return parseRoute(hash);
}
