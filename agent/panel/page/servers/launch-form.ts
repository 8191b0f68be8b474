/** The page on which a server is launched. */
import { useState } from 'preact/hooks';
import { uploadAction } from '../images/image-forms.ts';
import { hasRole } from '../session.ts';
import { splitValues, type Values } from '../ui/field.ts';
import { form } from '../ui/form.ts';
import { type Children, html } from '../ui/html.ts';
import { useLive } from '../ui/live.ts';
import { type Empty, emptyState, page } from '../ui/page.ts';
import { whenLoaded } from '../ui/parts.ts';
import { href, navigate, useQuery } from '../ui/router.ts';
import { type LaunchRequest, launch } from './launch.ts';
import { type Choices, launchFields, loadChoices, type Name } from './launch-fields.ts';

const requestOf = ({ volumes }: Choices, values: Values<Name>): LaunchRequest => ({
  name: values.name,
  source: volumes.some(({ id }) => id === values.source)
    ? { volumeId: values.source }
    : { imageId: values.source },
  flavorId: values.flavor,
  networkId: values.network || undefined,
  groupIds: splitValues(values.groups),
  allowsSsh: values.ssh !== '',
  externalId: values.floating || undefined,
  key: values.key
    ? { name: values.keyName || values.key, isNew: values.keyName !== '', publicKey: values.publicKey }
    : undefined,
  userData: values.user_data,
});

const obstacleOf = ({ images, volumes }: Choices): Empty | false => {
  if (!hasRole('member'))
    return {
      icon: 'lock',
      title: 'You cannot launch servers',
      text: 'Ask an admin for the role member on this project.',
    };
  const text =
    'A server boots from an image. Upload a cloud image, such as the qcow2 file of Debian or Ubuntu.';
  return (
    images.length + volumes.length === 0 && {
      icon: 'image',
      title: 'No images yet',
      text,
      action: uploadAction,
    }
  );
};

const LaunchForm = ({ choices }: { readonly choices: Choices }): Children => {
  const source = useQuery().get('source');
  // The form keeps the choices that it opened with, so that no default changes under the user's hands.
  const [opened] = useState(choices);
  return form({
    fields: launchFields(opened, source),
    submitLabel: 'Launch',
    submit: async (values) => navigate(href('servers', await launch(requestOf(opened, values)))),
  });
};

export const LaunchPage = (): Children =>
  page(
    { title: 'Launch a server', parents: [{ label: 'Servers', href: href('servers') }] },
    whenLoaded(useLive(loadChoices, { periodMs: 30_000 }), (choices) => {
      const obstacle = obstacleOf(choices);
      return html`<div class="card narrow">${obstacle ? emptyState(obstacle) : html`<${LaunchForm} choices=${choices} />`}</div>`;
    }),
  );
