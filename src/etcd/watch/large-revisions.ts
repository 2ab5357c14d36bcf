/**
 * @module
 * Limits the memory of large revisions. A revision's events are sent together, so flow control cannot divide them: a
 * watch holds them from the first one until the last is read from the history. After that, the transport limits them.
 */

/** Up to this size, a revision counts only against the service's limits on backlogs. */
export const smallRevisionBytesMax: number = 256 * 1024;
/** For all watches of a node together, and so for one revision. */
export const largeRevisionBytesMax: number = 256 * 1024 * 1024;
