/** The panel's links into the manual, which every host serves. */
import { apiOrigin } from './reach.ts';
import { type Children, html } from './ui/html.ts';

/** The section for each page of the panel, as a link in `docs/` would name it. */
export const pageSections: Readonly<Record<string, string>> = {
  overview: 'guides/panel.md',
  servers: 'guides/panel.md#change-a-server',
  import: 'guides/panel.md#import-a-machine',
  launch: 'guides/panel.md#launch-a-server',
  volumes: 'guides/volumes.md',
  snapshots: 'guides/volumes.md#take-snapshots-and-clones',
  backups: 'guides/volumes.md#back-up-and-restore',
  images: 'guides/images.md',
  objects: 'guides/object-clients.md',
  networks: 'guides/networks.md',
  routers: 'guides/networks.md#create-a-private-network',
  topology: 'concepts.md#networks-and-the-lan',
  'security-groups': 'guides/networks.md#open-a-port',
  'floating-ips': 'guides/networks.md#reach-a-server-from-outside',
  'load-balancers': 'guides/load-balancers.md',
  'key-pairs': 'guides/panel.md#launch-a-server',
  's3-keys': 'guides/object-clients.md#s3',
  'application-credentials': 'guides/panel.md#pages-of-a-project',
  account: 'guides/panel.md#pages-of-a-project',
  health: 'operate/monitoring.md#read-the-health',
  hosts: 'operate/hosts.md',
  'all-servers': 'operate/failover.md',
  rebalance: 'operate/capacity.md#even-out-the-load',
  invites: 'operate/install.md#invites',
  layout: 'operate/repair.md',
  'backup-targets': 'operate/backups.md',
  'backup-contents': 'guides/restore.md',
  restores: 'guides/restore.md#following-a-restore',
  alerts: 'operate/alerts.md',
  projects: 'guides/team.md#create-the-project',
  users: 'guides/team.md#add-the-people',
  groups: 'guides/team.md#add-the-people',
  roles: 'api/identity.md#roles',
  flavors: 'guides/first-server.md#choose-a-size',
  events: 'operate/monitoring.md#the-audit-journal',
  settings: 'reference/configuration.md',
  certificates: 'operate/tls.md',
};

export const findingSection = (code: string): string => `reference/findings.md#${code.toLowerCase()}`;

/** It opens a new tab, which does not inherit this one's session. */
export const manualLink = (text: Children, section = 'index.md'): Children =>
  html`<a class="manual" href="${apiOrigin()}/manual/${section.replace('.md', '.html')}" target="_blank" rel="noopener">${text}</a>`;
