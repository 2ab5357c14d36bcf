/**
 * @module
 * The live picture: a card for each node, and the links between them.
 */

import type { VNode } from "preact";
import { formatCount } from "../../ui/index.ts";
import { type ClusterState, logCells, type ShownNode } from "./cluster-state.ts";
import { useWidth } from "./hooks.ts";
import { formatIndex, isCampaigning, type Label, linkLabels, roleLabels } from "./labels.ts";
import { cardHeight, type DiagramLayout, layOutDiagram, linkBetween, type Point } from "./layout.ts";

const padding = 14;
/** An id has a monospace font, so its length gives its width. */
const idCharacterWidth = 8.5;

interface Placed {
  readonly node: ShownNode;
  readonly centre: Point;
}

export function Picture({ state }: { readonly state: ClusterState }): VNode {
  const [frame, width] = useWidth();
  const layout = layOutDiagram(state.nodes.length, width);
  const placed = state.nodes.map((node, at) => ({ node, centre: layout.centres[at] ?? { x: 0, y: 0 } }));
  const summary = state.nodes.map(({ id, role }) => `${id} ${roleLabels[role].text.toLowerCase()}`).join(", ");
  return (
    <div class="picture" ref={frame}>
      {width > 0 && (
        <svg width={width} height={Math.max(0, layout.height)} role="img" aria-label={`The cluster: ${summary}`}>
          <g>
            {placed.flatMap((a, at) =>
              placed.slice(at + 1).map((b) => <Edge key={`${a.node.id} ${b.node.id}`} {...{ state, layout, a, b }} />),
            )}
          </g>
          {placed.map(({ node, centre }) => (
            <NodeCard key={node.id} {...{ state, layout, node, centre }} />
          ))}
        </svg>
      )}
    </div>
  );
}

/** Only a leader and a candidate send requests, so other neighbours on the ring have an idle line. */
function Edge({
  state,
  layout,
  a,
  b,
}: {
  state: ClusterState;
  layout: DiagramLayout;
  a: Placed;
  b: Placed;
}): VNode | null {
  const { leaderId, isCommitting, nodes } = state;
  const areNeighbours = [1, nodes.length - 1].includes(nodes.indexOf(b.node) - nodes.indexOf(a.node));
  const isSender = ({ node }: Placed, peer: Placed): boolean =>
    leaderId === null ? isCampaigning(node) && peer.node.isVoter : node.id === leaderId;
  const [from, to] = isSender(b, a) ? [b, a] : [a, b];
  const { path, middle } = linkBetween(layout, from.centre, to.centre);
  if (!isSender(from, to)) return layout.kind === "ring" && areNeighbours ? <path class="edge-idle" d={path} /> : null;
  const { link } = to.node;
  const { text, tone } = leaderId === null ? ({ text: "Vote?", tone: "warn" } as const) : linkLabels[link];
  const isCopying = link === "catching-up" || link === "snapshot" || (link === "in-sync" && isCommitting);
  const isBroken = link === "cut" || link === "unknown" || link === "connecting";
  return (
    <g class={`edge ${tone}`}>
      <path class={isBroken || leaderId === null ? "wire broken" : "wire"} d={path} />
      {!isBroken && <path class={isCopying ? "traffic entries" : "traffic"} d={path} pathLength={100} />}
      {layout.kind === "ring" && <Pill label={{ text, tone }} x={middle.x} y={middle.y} align={0.5} />}
    </g>
  );
}

function pillWidthOf({ text }: Label): number {
  return 20 + 6.6 * text.length;
}

/** `align`: the share of its width that is left of `x`. */
function Pill({ label, x, y, align }: { label: Label; x: number; y: number; align: number }): VNode {
  const width = pillWidthOf(label);
  return (
    <g class={`pill ${label.tone}`} transform={`translate(${x - align * width} ${y - 10})`}>
      <rect width={width} height={20} rx={10} />
      <text x={width / 2} y={14}>
        {label.text}
      </text>
    </g>
  );
}

function NodeCard({ state, layout, node, centre }: Placed & { state: ClusterState; layout: DiagramLayout }): VNode {
  const { cardWidth } = layout;
  const { id, status } = node;
  const role = roleLabels[node.role];
  const inner = cardWidth - 2 * padding;
  const idLengthMax = Math.floor((inner - pillWidthOf(role) - 6) / idCharacterWidth);
  const positions = { log: status?.lastLogIndex, committed: status?.commitIndex, applied: status?.appliedIndex };
  const classes = `node ${role.tone} ${node.role}${status === undefined ? " absent" : ""}`;
  return (
    <g class={classes} transform={`translate(${centre.x - cardWidth / 2} ${centre.y - cardHeight / 2})`}>
      <title>{`${id} at ${node.httpAddr}${node.error ? `: ${node.error.detail}` : ""}`}</title>
      {/* A new key restarts the animation, so each change of role flashes once. */}
      <rect key={node.role} class="halo" width={cardWidth} height={cardHeight} rx={10} />
      <rect class="body" width={cardWidth} height={cardHeight} rx={10} />
      <text class="name" x={padding} y={26}>
        {id.length > idLengthMax ? `…${id.slice(1 - idLengthMax)}` : id}
      </text>
      <Pill label={role} x={cardWidth - padding} y={21} align={1} />
      <text class="note" x={padding} y={46}>
        term {formatIndex(status?.term)}
        {id === state.selfId && " · this node"}
      </text>
      <text class={`note end lag ${linkLabels[node.link].tone}`} x={cardWidth - padding} y={46}>
        {lagText(node, layout)}
      </text>
      <LogStrip state={state} node={node} width={inner} />
      {Object.entries(positions).map(([name, index], at) => (
        <g key={name} class={["", "middle", "end"][at]} transform={`translate(${padding + (at * inner) / 2} 0)`}>
          <text class="note" y={93}>
            {name}
          </text>
          <text class={state.commitIndex < 1e8 ? "index" : "index long"} y={110}>
            {formatIndex(index)}
          </text>
        </g>
      ))}
    </g>
  );
}

/** A column has no space for labels on its links, so the card names the link. */
function lagText({ role, link, lag }: ShownNode, { kind }: DiagramLayout): string {
  if (lag === undefined) return "lag unknown";
  if (role === "leader" && link === "none") return "";
  if (lag > 0 && link !== "in-sync") return `${formatCount(lag)} behind`;
  if (link === "none") return "";
  return kind === "column" ? linkLabels[link].text : `lag ${formatCount(lag)}`;
}

/** The newest entries of the cluster, and how far this node has stored and applied them. */
function LogStrip({ state, node, width }: { state: ClusterState; node: ShownNode; width: number }): VNode {
  if (node.lag === undefined) return <rect class="log-unknown" x={padding} y={57} width={width} height={16} rx={2} />;
  const step = (width + 2) / logCells;
  const start = Math.max(0, state.commitIndex - state.span);
  const { appliedIndex = 0, lastLogIndex = 0 } = node.status ?? {};
  return (
    <g transform={`translate(${padding} 57)`}>
      {Array.from({ length: logCells }, (_, at) => {
        const index = start + Math.ceil(((at + 1) * state.span) / logCells);
        const stored = index <= lastLogIndex ? "cell stored" : "cell";
        const name = index <= appliedIndex ? "cell applied" : stored;
        return <rect key={at} class={name} x={at * step} width={step - 2} height={16} rx={2} />;
      })}
    </g>
  );
}
