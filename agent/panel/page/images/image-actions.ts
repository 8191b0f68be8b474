/** What can be done to an image. */
import { discards } from '../../../../proto/rest/discards.ts';
import { glance } from '../api.ts';
import { currentLocation, href, navigate } from '../router.ts';
import { mayChange, session } from '../session.ts';
import { type Action, destructive } from '../ui/action.ts';
import { nameOf } from '../ui/format.ts';
import { download } from '../ui/transfer.ts';
import { fileUrl, type Image, isBootable, showsCommunity } from './image.ts';
import { openEdit } from './image-forms.ts';
import { shareAction } from './sharing.ts';

export const launchFromAction = (image: Image): Action => ({
  label: 'Launch server',
  isPrimary: true,
  when: isBootable(image),
  run() {
    if (image.visibility === 'community' && image.owner !== session().project.id) showsCommunity.set(true);
    navigate(`${href('launch')}?source=${image.id}`);
  },
});

export const deleteImageAction = (image: Image): Action => {
  const remove = async (): Promise<void> => {
    await glance.call('DELETE /images/:image', { image: image.id });
    if (currentLocation.get().segments[1] === image.id) navigate(href('images'));
  };
  return destructive('Delete', nameOf(image), discards['image.deleteImage'], remove, {
    when: mayChange(image.owner) && !image.protected,
  });
};

export const imageActions = (image: Image): Action[] => {
  const [isOwn, isActive] = [mayChange(image.owner), image.status === 'active'];
  const act = (name: 'deactivate' | 'reactivate') => () =>
    glance.call(`POST /images/:image/actions/${name}`, { image: image.id });
  return [
    launchFromAction(image),
    { label: 'Edit', when: isOwn, run: () => openEdit(image) },
    shareAction(image),
    {
      label: 'Download',
      role: 'reader',
      when: isActive && !session().isOnlyStaff,
      run: () => download(`${nameOf(image)}.${image.disk_format}`, fileUrl(image)),
    },
    { label: 'Deactivate', when: isOwn && isActive, run: act('deactivate') },
    { label: 'Reactivate', when: isOwn && image.status === 'deactivated', run: act('reactivate') },
    deleteImageAction(image),
  ];
};
