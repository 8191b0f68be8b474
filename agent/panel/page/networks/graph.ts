/** A directed graph of linked boxes, laid out by dagre and drawn as SVG. */
import { graphlib, layout } from '@dagrejs/dagre';
import { useMemo } from 'preact/hooks';
import { type Children, html } from '../ui/html.ts';
import { type IconName, iconPath } from '../ui/icon.ts';

export interface Node {
  readonly id: string;
  readonly icon: IconName;
  /** A CSS class. */
  readonly style: string;
  readonly label: string;
  readonly detail: string;
  readonly href: string;
}

export type Edge = readonly [from: string, to: string];

export interface GraphProps {
  readonly label: string;
  readonly nodes: readonly Node[];
  readonly edges: readonly Edge[];
}

const [width, height] = [226, 50];
/** Below this width the graph runs downwards. */
const wideScreenPx = 700;
/** A graph shrinks to fit down to this scale, and then scrolls. */
const scaleMin = 0.65;

const shorten = (text: string, length: number): string =>
  text.length > length ? `${text.slice(0, length - 1)}…` : text;

const arrange = ({ nodes, edges }: GraphProps, isWide: boolean) => {
  const graph = new graphlib.Graph();
  graph.setGraph({ rankdir: isWide ? 'LR' : 'TB', nodesep: 14, ranksep: 56, marginx: 8, marginy: 16 });
  for (const { id } of nodes) graph.setNode(id, { width, height });
  for (const [from, to] of edges) graph.setEdge(from, to, {});
  layout(graph);
  return graph;
};

interface Point {
  readonly x: number;
  readonly y: number;
}

const curve = (from: Point, to: Point, isWide: boolean): string => {
  const [x, y] = [(from.x + to.x) / 2, (from.y + to.y) / 2];
  return isWide
    ? `M${from.x + width / 2} ${from.y}C${x} ${from.y} ${x} ${to.y} ${to.x - width / 2} ${to.y}`
    : `M${from.x} ${from.y + height / 2}C${from.x} ${y} ${to.x} ${y} ${to.x} ${to.y - height / 2}`;
};

const box = (node: Node, { x, y }: Point): Children => html`
  <a key=${node.id} href=${node.href} class=${node.style}>
    <g transform="translate(${x - width / 2} ${y - height / 2})">
      <title>${node.label}: ${node.detail}</title>
      <rect width=${width} height=${height} rx="9" />
      <path class="icon" transform="translate(11 15) scale(0.85)" d=${iconPath(node.icon)} />
      <text x="40" y="21">${shorten(node.label, 23)}</text>
      <text x="40" y="38" class="detail">${shorten(node.detail, 29)}</text>
    </g>
  </a>`;

export const Graph = (props: GraphProps): Children => {
  const { label, nodes, edges } = props;
  const isWide = innerWidth > wideScreenPx;
  const graph = useMemo(
    () => arrange(props, isWide),
    [nodes.map(({ id }) => id).join(), edges.join(), isWide],
  );
  const size = graph.graph();
  return html`<div class="card topology">
    <svg width=${size.width} viewBox="0 0 ${size.width} ${size.height}" style=${{ minWidth: `${scaleMin * (size.width ?? 0)}px` }}
      role="group" aria-label=${label}>
      ${edges.map(([from, to]) => html`<path class="edge" d=${curve(graph.node(from), graph.node(to), isWide)} />`)}
      ${nodes.map((node) => box(node, graph.node(node.id)))}
    </svg>
  </div>`;
};
