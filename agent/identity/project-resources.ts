/** What Identity keeps of a project beyond the roles and trusts, which go with it. */
import type { ProjectResources } from '../flow/project-resources.ts';
import type { CatalogStore, Share } from './catalog-store.ts';

export const identityResources = ({ unified: { limits }, shares }: CatalogStore): ProjectResources => ({
  kinds: [
    {
      kind: 'limit',
      isSetting: true,
      list: async (projectId) =>
        (await limits.list()).filter(({ owner }) => owner.kind === 'project' && owner.id === projectId),
      remove: (id) => limits.delete(id),
    },
    {
      kind: 'endpoint association',
      isSetting: true,
      list: async (projectId) => (await shares.of(projectId)).map((id) => ({ id })),
      remove: (id, { projectId }) => shares.remove(projectId, id as Share),
    },
  ],
});
