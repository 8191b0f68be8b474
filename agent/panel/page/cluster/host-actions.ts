/** Renaming a host, maintaining it, draining it, taking it back, and removing it. */

import type { Host } from '../../../../proto/rest/cluster/host.ts';
import { discards } from '../../../../proto/rest/discards.ts';
import { cluster } from '../api.ts';
import { href, navigate } from '../router.ts';
import { type Action, destructive } from '../ui/action.ts';
import { openForm } from '../ui/form.ts';
import { FieldError } from '../ui/form-errors.ts';
import { type Children, element, html } from '../ui/html.ts';
import { useLive } from '../ui/live.ts';
import { isUp } from './host.ts';
import { ServersWithDevices } from './host-devices.ts';

/** Only the answer for one host names the volumes and servers that are at stake. */
const RemovalCosts = ({ host }: { readonly host: Host }): Children => {
  const { value } = useLive(() => cluster.call('GET /hosts/:host', { host: host.hostId }));
  if (!value) return html`<p>Checking what this would cost...</p>`;
  return value.host.removalCosts?.map((cost) => html`<p><strong>${cost}.</strong></p>`);
};

const setDrained = (host: Host, drained: boolean): Promise<unknown> =>
  cluster.call('PATCH /hosts/:host', { host: host.hostId, body: { drained } });

const setMaintenance = (host: Host, maintenance: boolean): Promise<unknown> =>
  cluster.call('PATCH /hosts/:host', { host: host.hostId, body: { maintenance } });

const openMaintain = (host: Host): void =>
  openForm(`Maintain ${host.name}?`, {
    intro: [
      'Its servers move to other hosts while they keep running, and its data stays. You can then reboot it. The servers come back when you end the maintenance.',
      element(ServersWithDevices, { host }),
    ],
    fields: [],
    submitLabel: 'Begin maintenance',
    success: `${host.name} is in maintenance.`,
    async submit() {
      await setMaintenance(host, true);
      navigate(href('hosts', host.name));
    },
  });

const openRename = (host: Host): void =>
  openForm(`Rename ${host.name}`, {
    fields: [{ name: 'name', label: 'Name', value: host.name }],
    submitLabel: 'Rename',
    async submit({ name }) {
      await cluster.call('PATCH /hosts/:host', { host: host.hostId, body: { name } });
      navigate(href('hosts', name));
    },
  });

const openRemove = (host: Host): void =>
  openForm(`Remove ${host.name}?`, {
    intro: [
      host.state === 'alive'
        ? 'It has not been drained, so its data has one replica fewer until the other hosts have copied it. It cannot rejoin with its data.'
        : 'It leaves the cluster for good, and cannot rejoin with its data.',
      ` ${discards['cluster.removeHost']}`,
      element(RemovalCosts, { host }),
    ],
    fields: [
      { name: 'abandonServers', label: 'Give up its servers, with their local disks', type: 'checkbox' },
      {
        name: 'force',
        label: 'Force it, even without a quorum',
        type: 'checkbox',
        hint: 'Only for a host that is lost for good.',
        isShown: () => !isUp(host),
      },
      {
        name: 'confirmation',
        label: "Type the host's name to confirm",
        check: (text) => text !== host.name && `Type ${host.name}.`,
      },
    ],
    submitLabel: 'Remove',
    isDestructive: true,
    success: `${host.name} is removed.`,
    async submit({ abandonServers, force }) {
      await cluster
        .call('DELETE /hosts/:host', {
          host: host.hostId,
          query: { abandonServers: abandonServers !== '', force: force !== '' },
        })
        .catch((error: Error) => {
          throw new FieldError(
            error.message.includes('--abandon-servers') ? 'abandonServers' : '',
            error.message,
          );
        });
      navigate(href('hosts'));
    },
  });

/** The API does not let a host remove itself. */
export const removeAction = (host: Host): Action => ({
  label: 'Remove',
  role: 'operator',
  isDestructive: true,
  when: !host.self,
  run: () => openRemove(host),
});

export const hostActions = (host: Host): Action[] => {
  const drain = async (): Promise<void> => {
    await setDrained(host, true);
    navigate(href('hosts', host.name));
  };
  return [
    {
      label: 'Maintain',
      when: !host.maintenance && host.state !== 'draining',
      run: () => openMaintain(host),
    },
    { label: 'End maintenance', when: !!host.maintenance, run: () => setMaintenance(host, false) },
    destructive(
      'Drain',
      host.name,
      [
        'Its servers move to other hosts while they keep running, and so does its data if another host can take it. You can undo this.',
        element(RemovalCosts, { host }),
        element(ServersWithDevices, { host }),
      ],
      drain,
      {
        when: isUp(host) && host.state !== 'draining',
      },
    ),
    { label: 'Undrain', when: host.state === 'draining', run: () => setDrained(host, false) },
    { label: 'Rename', run: () => openRename(host) },
    removeAction(host),
  ].map((action) => ({ ...action, role: 'operator' }));
};
