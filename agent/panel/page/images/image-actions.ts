/** What can be done to an image. */
import { glance } from '../api.ts';
import { urlOf } from '../call.ts';
import { mayChange, session } from '../session.ts';
import { type Action, destructive } from '../ui/action.ts';
import { nameOf } from '../ui/format.ts';
import { currentLocation, href, navigate } from '../ui/router.ts';
import { download } from '../ui/transfer.ts';
import { type Image, imagePath, isBootable, showsCommunity } from './image.ts';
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
    await glance.delete(imagePath(image));
    if (currentLocation.get().segments[1] === image.id) navigate(href('images'));
  };
  return destructive('Delete', nameOf(image), 'Servers that were launched from it keep running.', remove, {
    when: mayChange(image.owner) && !image.protected,
  });
};

export const imageActions = (image: Image): Action[] => {
  const [isOwn, isActive] = [mayChange(image.owner), image.status === 'active'];
  const act = (name: string) => () => glance.post(`${imagePath(image)}/actions/${name}`);
  return [
    launchFromAction(image),
    { label: 'Edit', when: isOwn, run: () => openEdit(image) },
    shareAction(image),
    {
      label: 'Download',
      role: 'reader',
      when: isActive,
      run: () =>
        download(`${nameOf(image)}.${image.disk_format}`, urlOf(`${glance.base}${imagePath(image)}/file`)),
    },
    { label: 'Deactivate', when: isOwn && isActive, run: act('deactivate') },
    { label: 'Reactivate', when: isOwn && image.status === 'deactivated', run: act('reactivate') },
    deleteImageAction(image),
  ];
};
