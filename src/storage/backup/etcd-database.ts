/**
 * @module
 * Recognizes a snapshot that etcd itself made. `etcdctl snapshot save` writes either that or a backup, depending on the
 * server, so the two are easily confused.
 */

/** A bbolt file starts with a page header of 16 bytes, and then this number. */
const magic = 0xed0cdaed;
const magicAt = 16;

export const etcdDatabaseAdvice: string =
  "a snapshot of etcd (a bbolt database), which Balsa cannot read: " +
  'start etcd from it, and run etcdctl get "" --prefix -w json | balsa import';

/** `first` is the start of the file. */
export function isEtcdDatabase(first: Buffer): boolean {
  return first.byteLength >= magicAt + 4 && first.readUInt32LE(magicAt) === magic;
}
