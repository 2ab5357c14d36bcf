/**
 * @module
 * Downloads a backup. A link could not carry the token, so the page fetches the backup and then offers it as a file.
 */

import type { VNode } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { messageOf } from "../../../base/errors/caught.ts";
import { useAction, useSession } from "../../api/index.ts";
import { Button, Card, Checkbox, formatBytes, Notice, visibleText } from "../../ui/index.ts";
import { type DownloadedBackup, downloadBackup } from "./model/backup-download.ts";

/** How long the browser has to start saving the file. */
const urlLifetimeMs = 60_000;

export function Backup(): VNode {
  const { api } = useSession();
  const { isBusy, error, run } = useAction();
  const [withTokens, setWithTokens] = useState(false);
  const [isStale, setStale] = useState(false);
  const [bytes, setBytes] = useState(0);
  const [name, setName] = useState<string | undefined>(undefined);
  const running = useRef<AbortController | undefined>(undefined);
  const cancel = (): void => running.current?.abort(new Error("The download was cancelled."));
  useEffect(() => cancel, []);
  const download = async (): Promise<void> => {
    running.current = new AbortController();
    setName(undefined);
    setBytes(0);
    const file = await downloadBackup(api, {
      withTokens,
      isStale,
      signal: running.current.signal,
      onProgress: setBytes,
    });
    save(file);
    setName(file.name);
  };
  const button = (
    <Button kind="primary" busy={isBusy} onClick={() => run(download)}>
      Download backup
    </Button>
  );
  return (
    <Card
      title="Backup"
      description="One file with all keys and leases at one revision. Writes continue meanwhile."
      actions={button}
    >
      <Checkbox
        label="Include tokens (their hashes, not their secrets)"
        checked={withTokens}
        onChange={setWithTokens}
        disabled={isBusy}
      />
      <Checkbox
        label="Use this node's own state, which may lack the latest writes"
        checked={isStale}
        onChange={setStale}
        disabled={isBusy}
      />
      {isBusy && (
        <div class="row">
          <progress aria-label="Downloading the backup" />
          <span>{formatBytes(bytes)} received.</span>
          <span class="muted">Leaving this view cancels the download.</span>
          <Button small onClick={cancel}>
            Cancel
          </Button>
        </div>
      )}
      {error !== undefined && (
        <Notice tone="bad" title="No backup was saved">
          {visibleText(messageOf(error))}
        </Notice>
      )}
      {name !== undefined && (
        <Notice tone="good" title={`Received ${name} (${formatBytes(bytes)})`}>
          It is complete, and your browser saves it. <code>balsa snapshot inspect {name}</code> verifies its checksums.
        </Notice>
      )}
    </Card>
  );
}

function save({ name, content }: DownloadedBackup): void {
  const href = URL.createObjectURL(content);
  Object.assign(document.createElement("a"), { href, download: name }).click();
  setTimeout(() => URL.revokeObjectURL(href), urlLifetimeMs);
}
