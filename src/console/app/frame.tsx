/**
 * @module
 * What surrounds every view: the top bar, and a banner while the node cannot serve.
 */

import type { ComponentChildren, VNode } from "preact";
import { useRef } from "preact/hooks";
import type { ConnectionStatus } from "../api/connection.ts";
import { useConnection } from "../api/session.ts";
import { Button, Notice, type Tone } from "../ui/index.ts";
import { Notices } from "../ui/notices.tsx";
import { useTheme } from "./theme.ts";

interface FrameProps {
  readonly navigation?: ComponentChildren;
  readonly account?: ComponentChildren;
  readonly children: ComponentChildren;
}

const banners: Partial<Record<ConnectionStatus["state"], { tone: Tone; title: string; text: string }>> = {
  lost: {
    tone: "bad",
    title: "Connection lost",
    text: "This node does not respond, so what you see may be outdated. The console keeps trying.",
  },
  "no-quorum": {
    tone: "warn",
    title: "No quorum",
    text: "Reads and writes wait until a majority of the voters has elected a leader.",
  },
  removed: { tone: "bad", title: "This node was removed", text: "Its data is outdated. Open the console of a member." },
  "not-ready": { tone: "warn", title: "This node is not ready", text: "Requests may fail until it is." },
};

export function AppFrame({ navigation, account, children }: FrameProps): VNode {
  const { state, detail } = useConnection();
  const main = useRef<HTMLElement>(null);
  const banner = banners[state];
  const skip = (event: Event): void => {
    // The fragment holds the route.
    event.preventDefault();
    main.current?.focus();
  };
  return (
    <>
      <a class="skip" href="#main" onClick={skip}>
        Skip to content
      </a>
      <header class="top-bar">
        <a class="brand" href="#/">
          <img src="/ui/icon.svg" alt="" width={22} height={22} />
          Balsa
        </a>
        {navigation}
        <div class="row tools">
          <span class={`connection ${state}`} title="The node that serves this page">
            {location.host}
          </span>
          {account}
          <ThemeButton />
        </div>
      </header>
      <main id="main" ref={main} tabIndex={-1}>
        {banner && (
          <div class="banner">
            <Notice tone={banner.tone} title={banner.title}>
              {banner.text} {detail !== "" && `The node reports: ${detail}.`}
            </Notice>
          </div>
        )}
        {children}
        <Notices />
      </main>
    </>
  );
}

const moon = "M13.5 9.6A5.8 5.8 0 0 1 6.4 2.5a5.8 5.8 0 1 0 7.1 7.1Z";
const sun =
  "M8 5.2a2.8 2.8 0 1 0 0 5.6 2.8 2.8 0 0 0 0-5.6ZM8 1v1.5M8 13.5V15M1 8h1.5M13.5 8H15M3 3l1.1 1.1M11.9 11.9 13 13M3 13l1.1-1.1M11.9 4.1 13 3";

function ThemeButton(): VNode {
  const [theme, choose] = useTheme();
  const other = theme === "dark" ? "light" : "dark";
  const label = `Switch to ${other} theme`;
  return (
    <Button kind="quiet" small label={label} title={label} onClick={() => choose(other)}>
      <svg class="icon" viewBox="0 0 16 16" aria-hidden="true">
        <path d={other === "dark" ? moon : sun} />
      </svg>
    </Button>
  );
}
