/**
 * @module
 * The last sentence of a message whose cause takes more than a line to find. `npm run check` verifies the headings.
 */

export const seeSymptom = {
  waits: 'See docs/operate/symptoms.md, "auto waits"',
  noLeader: 'See docs/operate/symptoms.md, "No leader"',
  storageFull: 'See docs/operate/symptoms.md, "STORAGE_FULL"',
  alarm: 'See docs/operate/symptoms.md, "An alarm"',
  cannotStart: 'See docs/operate/symptoms.md, "A node cannot start"',
  damagedSnapshot: 'See docs/operate/symptoms.md, "A snapshot has damaged keys"',
  threadPool: 'See docs/operate/symptoms.md, "The thread pool is full"',
} as const;
