/**
 * @module
 * The field "Search", and a search's progress and matches.
 */

import type { VNode } from "preact";
import { useEffect, useState } from "preact/hooks";
import { bytesOf, startsWith } from "../../../base/bytes.ts";
import { parentFolderOf } from "../../../client/inspect/key-bytes.ts";
import { useSession } from "../../api/index.ts";
import { Button, Field, formatBytes, ProblemNotice, plural } from "../../ui/index.ts";
import { DeletedKey } from "./deleted-key.tsx";
import { KeyTable } from "./key-table.tsx";
import { useReadLevel } from "./live.ts";
import type { KeysRoute } from "./model/keys-route.ts";
import { noProgress, searchAgain, searchRound } from "./model/search.ts";
import type { OwnWrite } from "./model/writes.ts";
import { useOwnWrites } from "./own-writes.ts";
import { typingPauseMs } from "./prefix.tsx";

/** Applies the text on Enter, and after a pause in typing. */
export function SearchForm({ onSearch }: { readonly onSearch: (text: string) => void }): VNode {
  const [draft, setDraft] = useState<{ text: string; isApplied: boolean }>({ text: "", isApplied: true });
  const apply = (): void => {
    setDraft((last) => (last === draft ? { ...draft, isApplied: true } : last));
    onSearch(draft.text);
  };
  useEffect(() => {
    const timer = draft.isApplied ? undefined : setTimeout(apply, typingPauseMs);
    return () => clearTimeout(timer);
  }, [draft]);
  const onSubmit = (event: Event): void => {
    event.preventDefault();
    apply();
  };
  return (
    <form class="field" onSubmit={onSubmit}>
      <Field
        label="Search"
        mono
        value={draft.text}
        onInput={(text) => setDraft({ text, isApplied: false })}
        placeholder="Name or value"
      />
    </form>
  );
}

interface ResultsProps {
  readonly route: KeysRoute;
  readonly text: string;
  readonly showsValues: boolean;
}

const rowsStep = 100;

/** One search, which follows the user's own writes. Mount it again for another text or prefix. */
export function SearchResults({ route, text, showsValues }: ResultsProps): VNode {
  const { client } = useSession();
  const level = useReadLevel();
  const [progress, setProgress] = useState(noProgress);
  const [{ phase, error }, setState] = useState<{ phase: "Searching" | "Paused" | "Stopped"; error?: unknown }>({
    phase: "Searching",
  });
  const [rowsMax, setRowsMax] = useState(rowsStep);
  const isRunning = phase === "Searching";
  const [writes, setWrites] = useState<readonly OwnWrite[]>([]);
  useOwnWrites((write) => setWrites((last) => [...last, write]));
  useEffect(() => {
    const controller = new AbortController();
    const { signal } = controller;
    const query = { prefix: route.prefix, text };
    const follow = async (write: OwnWrite): Promise<void> => {
      const next = await searchAgain(client, query, progress, write, { level, signal });
      signal.throwIfAborted();
      setProgress(next);
      setWrites((last) => last.filter((each) => each !== write));
    };
    const run = async (): Promise<void> => {
      if (writes[0] !== undefined) return await follow(writes[0]);
      if (!isRunning) return;
      for await (const next of searchRound(client, query, progress, { level, signal })) {
        signal.throwIfAborted();
        setProgress(next);
      }
      setState({ phase: "Paused" });
    };
    run().catch((cause: unknown) => signal.aborted || setState({ phase: "Stopped", error: cause }));
    return () => controller.abort();
  }, [isRunning, writes[0]]);
  const { matches, keys, bytes } = progress;
  const isComplete = progress.isComplete && error === undefined;
  return (
    <>
      <div class="row pager">
        <span class="small-text grow" role="status">
          <strong>{isComplete ? "Done" : phase}:</strong> {plural(matches.length, "match", "matches")} in{" "}
          {plural(keys, "key")} <span class="nowrap">({formatBytes(bytes)})</span>
        </span>
        {!isComplete && (
          <Button small onClick={() => setState({ phase: isRunning ? "Stopped" : "Searching" })}>
            {isRunning ? "Stop" : "Continue"}
          </Button>
        )}
      </div>
      <ProblemNotice error={error} />
      {matches.length > 0 && <KeyTable route={route} rows={matches.slice(0, rowsMax)} showsValues={showsValues} />}
      {matches.length > rowsMax && (
        <div class="row">
          <Button small onClick={() => setRowsMax(rowsMax + rowsStep)}>
            Show more matches
          </Button>
        </div>
      )}
      <DeletedKey name={nameOf(text, route.prefix)} route={route} />
    </>
  );
}

/** The key that a search's text names, in full or as the list would show it. */
function nameOf(text: string, prefix: Uint8Array): Uint8Array {
  const typed = bytesOf(text);
  return startsWith(typed, prefix) ? typed : Uint8Array.from([...parentFolderOf(prefix), ...typed]);
}
