/** Every request that changes something, by the name that `proto/rest/discards.ts` would have for it. */
import { serverActionNames } from '../../agent/compute/api/serve-action.ts';
import { volumeActions } from '../../agent/volume/api/volume-actions.ts';
import { allRoutes } from '../../proto/rest/catalog.ts';

const copyActions = ['os-reset_status', 'os-force_delete'];
const actionsOf = {
  actOnServer: serverActionNames(),
  actOnVolume: Object.keys(volumeActions),
  actOnSnapshot: copyActions,
  actOnBackup: copyActions,
};

export const changingRoutes = allRoutes
  .filter(({ method }) => !['GET', 'HEAD', 'OPTIONS'].includes(method))
  .flatMap((route) =>
    (actionsOf[route.name] ?? [undefined]).map((action) => ({
      key: `${route.api}.${route.name}${action ? `:${action}` : ''}`,
      route,
      action,
    })),
  );
