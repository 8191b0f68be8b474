/** Whether an upload may replace an object of which no version is kept. */
import { hasCode } from '../../proto/error.ts';
import type { Client } from '../client.ts';
import { containerAt } from './store.ts';

/** False for a caller who may only write. */
export const mayOverwrite = async (
  api: Client,
  container: string,
  name: string,
  isPrefix: boolean,
): Promise<boolean> => {
  const query = { format: 'json', prefix: name, limit: 1 };
  const response = await api.object
    .send('GET /:account/:container', { ...containerAt(api, container), query })
    .catch((thrown: unknown) => {
      if (!hasCode(thrown, 'NOT_FOUND', 'FORBIDDEN')) throw thrown;
    });
  if (!response) return false;
  const [first]: { name: string }[] = JSON.parse((await response.text()) || '[]');
  const { headers } = response;
  const isVersioned =
    headers.get('x-versions-enabled')?.toLowerCase() === 'true' ||
    headers.has('x-history-location') ||
    headers.has('x-versions-location');
  return !isVersioned && first !== undefined && (isPrefix || first.name === name);
};
