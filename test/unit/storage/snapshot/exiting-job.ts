/**
 * @module
 * The entry of job threads that exit with their first job.
 */

export function inspectTable(): never {
  process.exit(3);
}
