/**
 * @module
 * Adapters for HTTP libraries, called in the usual way and with their default headers.
 */

import type axios from "axios";
import type got from "got";

/** One library, with its cache if it has one. */
export interface ClientLibrary {
  readonly name: string;
  put(url: string, value: Uint8Array): Promise<void>;
  /** Reads the value in the way that the library documents for binary data. */
  get(url: string): Promise<Uint8Array>;
  /** Reads the key as JSON. */
  getJson(url: string): Promise<unknown>;
}

export function nodeFetch(): ClientLibrary {
  return {
    name: `fetch of Node ${process.version}`,
    put: async (url, value) => {
      const response = await fetch(url, { method: "PUT", body: value });
      if (!response.ok) throw new Error(`PUT returned ${response.status}`);
    },
    get: async (url) => new Uint8Array(await (await fetch(url)).arrayBuffer()),
    getJson: async (url) => await (await fetch(url, { headers: { accept: "application/json" } })).json(),
  };
}

export function axiosLibrary(library: typeof axios, name: string): ClientLibrary {
  return {
    name,
    put: async (url, value) => {
      await library.put(url, Buffer.from(value));
    },
    get: async (url) => (await library.get<Uint8Array>(url, { responseType: "arraybuffer" })).data,
    getJson: async (url) => (await library.get<unknown>(url, { headers: { Accept: "application/json" } })).data,
  };
}

export function gotLibrary(library: typeof got, name: string): ClientLibrary {
  const cached = library.extend({ cache: new Map() });
  return {
    name: `${name} with its cache`,
    put: async (url, value) => {
      await cached.put(url, { body: Buffer.from(value) });
    },
    get: async (url) => await cached(url).buffer(),
    getJson: async (url) => await cached(url).json(),
  };
}
