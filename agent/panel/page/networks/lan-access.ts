/** The projects whose servers may be directly on an external network. */
import { sharedWith, shareNetwork, unmanagedEffect, unshareNetwork } from '../../../../proto/client/lan.ts';
import { all, cloud, neutron } from '../api.ts';
import { listProjects } from '../identity/directory.ts';
import { type Action, destructive } from '../ui/action.ts';
import { choices, optionsOf } from '../ui/field.ts';
import { openForm } from '../ui/form.ts';
import { nameIn, nameOf } from '../ui/format.ts';
import type { Children } from '../ui/html.ts';
import { list } from '../ui/list.ts';
import { select, useLive } from '../ui/live.ts';
import { section } from '../ui/page.ts';
import { banner } from '../ui/parts.ts';
import type { Network } from './network.ts';

const everyone = { value: '*', label: 'All projects' };

const explainUse = (error: Error): never => {
  throw error.message.includes('depends on it')
    ? new Error('This network still has servers or ports that need it. Detach or delete them first.')
    : error;
};

const addressingAction = (network: Network): Action => ({
  label: 'Change addressing',
  role: 'admin',
  when: network['provider:network_type'] !== 'vxlan',
  run: () =>
    openForm(`Addresses of new servers on ${nameOf(network)}`, {
      intro: 'Existing servers stay as they are.',
      fields: [
        {
          name: 'dhcp',
          label: 'Addresses come from',
          options: choices({ shoal: "The cloud's pool", lan: "The LAN's DHCP server, or the guest" }),
          value: network['shoal:unmanaged'] ? 'lan' : 'shoal',
        },
      ],
      footer: ({ dhcp }) => dhcp === 'lan' && banner('warning', unmanagedEffect),
      submitLabel: 'Save',
      submit: ({ dhcp }) =>
        neutron.call('PUT /networks/:id', {
          id: network.id,
          body: { network: { 'shoal:unmanaged': dhcp === 'lan' } },
        }),
    }),
});

export const LanAccess = ({ network }: { readonly network: Network }): Children => {
  const live = useLive(() => all({ allowed: sharedWith(cloud, network.id), projects: listProjects() }));
  const { allowed = [], projects = [] } = live.value ?? {};
  const nameOfProject = (id: string): string =>
    id === everyone.value ? everyone.label : nameIn(projects, id);
  const options = [...optionsOf(projects), everyone].filter(
    ({ value }) => value !== network.project_id && !allowed.includes(value),
  );
  const allow: Action = {
    label: 'Allow a project',
    icon: 'plus',
    role: 'admin',
    when: !!live.value && !allowed.includes(everyone.value),
    run: () =>
      openForm(`Allow servers directly on ${nameOf(network)}`, {
        intro:
          "The project's servers can then take addresses of this network, beside the other machines on it.",
        fields: [{ name: 'project', label: 'Project', options, value: '' }],
        submitLabel: 'Allow',
        submit: ({ project }) => shareNetwork(cloud, network.id, project),
      }),
  };
  return section(
    'Servers directly on this network',
    [addressingAction(network), allow],
    list<string>({
      live: select(live, ({ allowed }) => allowed),
      noun: 'projects',
      isPart: true,
      keyOf: String,
      columns: [{ title: 'Allowed for', value: nameOfProject }],
      actions: (id) => [
        destructive(
          'Disallow',
          nameOfProject(id),
          'Its servers must have left this network. Floating IPs stay.',
          () => unshareNetwork(cloud, network.id, id).catch(explainUse),
          { role: 'admin' },
        ),
      ],
      empty: {
        icon: 'project',
        title: "Only the network's own project",
        text: 'Other projects reach it through routers and floating IPs.',
      },
    }),
  );
};
