/**
 * @module
 * The ports at which Balsa listens in this process, so that a search for the app's own server can leave them out.
 */

export const ownPorts: Set<number> = new Set();
