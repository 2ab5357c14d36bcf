import { readFile } from "node:fs/promises";
import { crc32 } from "node:zlib";
import { expect } from "chai";
import * as fc from "fast-check";
import { describe, it } from "mocha";
import { emptyMeta, exchangeHash } from "../../../../src/kv/rows/meta.ts";
import { encodeValue } from "../../../../src/kv/rows/record.ts";
import type { BackupLease } from "../../../../src/storage/backup/format.ts";
import { scanBackup } from "../../../../src/storage/snapshot/backup-state.ts";
import { RowReadView } from "../../../../src/storage/state/read/row-read-view.ts";
import { temporaryDirectory } from "../../../support/host/temporary.ts";
import { batchSizes, entries } from "../../../unit/kv/commands.ts";
import { type Content, contentOf, Files, type Saved } from "../../../unit/storage/backup/chains.ts";
import { openLevel, openMemory } from "../../../unit/storage/state/read-views.ts";
import { apply, cleansUp } from "../../../unit/storage/state/support.ts";

/** How many files each one reaches back beyond its predecessor, used cyclically. */
const overlaps = fc.array(fc.nat(3), { minLength: 1, maxLength: 5 });

function expectSameState(folded: Content, backup: Content): void {
  expect({ ...folded, leases: [] }).to.deep.equal({ ...backup, leases: [] });
  const used = backup.leases.filter(({ leaseId }) => backup.keys.some((key) => key.leaseId === leaseId));
  const grantOf = ({ leaseId, ttlMs, implicit }: BackupLease): unknown => [leaseId, ttlMs, implicit];
  expect(folded.leases.map(grantOf)).to.deep.equal(used.map(grantOf));
  // The remaining time is that of an earlier file, but a key's own `ttl` never turns into a renewed lease.
  for (const [at, { remainingMs }] of used.entries())
    if (remainingMs !== undefined) expect(folded.leases[at]?.remainingMs).to.be.a("number");
}

for (const [name, open, numRuns] of [
  ["memory", openMemory, 100],
  ["LevelDB", openLevel, 15],
] as const)
  describe(`a fold of change files from a state in ${name}`, () => {
    cleansUp();

    it("equals a backup at the chain's end, and depends only on its inputs", async () => {
      const fresh = await open();
      const files = new Files(temporaryDirectory());
      await fc.assert(
        fc.asyncProperty(entries, batchSizes, overlaps, fc.nat(4), async (log, sizes, reaches, baseAt) => {
          const { storage, view: openRows } = await fresh();
          const view = (): RowReadView => new RowReadView(openRows());
          let meta = emptyMeta;
          let base = await files.backup(view());
          let chain: Saved[] = [];
          const positions = [base];
          for (let step = 0; meta.appliedIndex < log.length; step++) {
            const at = meta.appliedIndex;
            meta = (await apply(storage, meta, log.slice(at, at + (sizes[step % sizes.length] ?? 1)))).meta;
            const reachable = positions.filter(({ revision }) => revision >= meta.historyFrom);
            const after = reachable.at(-1 - (reaches[step % reaches.length] ?? 0)) ?? reachable[0];
            if (after === undefined || step === baseAt) [base, chain] = [await files.backup(view()), []];
            else chain.push(await files.changes(view(), after));
            positions.push(chain.at(-1) ?? base);
          }
          fc.pre(chain.length > 0);

          expect(await files.fold(base, chain)).to.include({ kind: "folded", revision: meta.revision });
          const folded = await contentOf(files.output);
          expectSameState(folded, await contentOf((await files.backup(view())).path));
          const hashes = folded.keys.map((key) => encodeValue(key.key, key, crc32).hash);
          expect(hashes.reduce((sum, hash) => exchangeHash(sum, 0, hash), 0)).to.equal(meta.stateHash);
          expect((await scanBackup(files.output, true, () => undefined)).meta.leases).to.equal(folded.leases.length);

          const bytes = await readFile(files.output);
          await files.fold(base, chain);
          expect(bytes.equals(await readFile(files.output))).to.equal(true);
        }),
        { numRuns },
      );
    }).timeout(120_000);
  });
