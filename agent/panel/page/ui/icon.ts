/** Line icons on a grid of 24 by 24. They only decorate: every control also has a text. */
import { type Children, html } from './html.ts';

const circle = (x: number, y: number, r: number): string =>
  `M${x - r} ${y}a${r} ${r} 0 1 0 ${2 * r} 0a${r} ${r} 0 1 0 ${-2 * r} 0`;

const paths = {
  overview: 'M4 4h7v9H4zM15 4h5v5h-5zM15 13h5v7h-5zM4 17h7v3H4z',
  server: 'M3 5h18v11H3zM8 20h8M12 16v4',
  host: 'M3 4h18v7H3zM3 13h18v7H3zM7 7.5h.01M7 16.5h.01',
  volume: 'M4 6c0-4 16-4 16 0s-16 4-16 0v12c0 4 16 4 16 0V6M4 12c0 4 16 4 16 0',
  image: circle(12, 12, 9) + circle(12, 12, 2.5),
  network: 'M9 3h6v5H9zM3 16h6v5H3zM15 16h6v5h-6zM12 8v4M6 16v-4h12v4',
  router: 'M4 8h16l-4-4M20 16H4l4 4',
  balancer: `${circle(5, 12, 2)}M7 12h14M11 12l4-7h6M11 12l4 7h6`,
  shield: 'M12 3l8 3v6c0 5-4 8-8 9-4-1-8-4-8-9V6z',
  globe: `${circle(12, 12, 9)}M3 12h18M12 3c-5 5-5 13 0 18 5-5 5-13 0-18`,
  bucket: 'M4 6c0-3 16-3 16 0s-16 3-16 0l2 13c0 2 12 2 12 0l2-13',
  folder: 'M3 5h6l2 3h10v11H3z',
  file: 'M6 3h8l5 5v13H6zM14 3v5h5',
  key: `${circle(8, 16, 4)}M11 13l9-9M16 8l3 3`,
  health: 'M3 12h4l3-8 4 16 3-8h4',
  layers: 'M12 3l9 5-9 5-9-5zM3 12l9 5 9-5M3 16l9 5 9-5',
  project: 'M3 8h18v12H3zM9 8V4h6v4',
  user: `${circle(12, 8, 4)}M4 21c0-8 16-8 16 0`,
  flavor: 'M6 6h12v12H6zM10 10h4v4h-4zM9 3v3M15 3v3M9 18v3M15 18v3M3 9h3M3 15h3M18 9h3M18 15h3',
  clock: `${circle(12, 12, 9)}M12 7v5l3 2`,
  archive: 'M3 4h18v5H3zM5 9v11h14V9M10 13h4',
  bell: 'M4 17h16l-2-3v-4c0-8-12-8-12 0v4zM10 20h4',
  settings: `M4 7h9M17 7h3M4 17h3M11 17h9${circle(15, 7, 2)}${circle(9, 17, 2)}`,
  search: `${circle(11, 11, 7)}M16 16l5 5`,
  plus: 'M12 5v14M5 12h14',
  upload: 'M12 16V4M7 9l5-5 5 5M4 20h16',
  more: circle(5, 12, 1) + circle(12, 12, 1) + circle(19, 12, 1),
  down: 'M6 9l6 6 6-6',
  menu: 'M4 6h16M4 12h16M4 18h16',
  close: 'M6 6l12 12M18 6L6 18',
  check: 'M5 13l4 4L19 7',
  copy: 'M9 9h11v11H9zM5 15H4V4h11v1',
  lock: 'M5 11h14v10H5zM8 11V7c0-5 8-5 8 0v4',
  help: `${circle(12, 12, 9)}M9.5 9.5a2.5 2.5 0 1 1 3.5 2.3c-.7.4-1 .9-1 1.7M12 17h.01`,
  warning: 'M12 4l9 16H3zM12 10v4M12 17h.01',
} as const;

export type IconName = keyof typeof paths;

export const iconPath = (name: IconName): string => paths[name];

export const icon = (name: IconName): Children =>
  html`<svg class="icon" viewBox="0 0 24 24" aria-hidden="true"><path d=${paths[name]} /></svg>`;
