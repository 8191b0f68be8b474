/** The routes of key rotation. */
import { keyRoutes, overlapSecondsDefault } from '../../../proto/rest/cluster/keys.ts';
import { secondMs } from '../../../proto/units.ts';
import type { Api } from '../../http/frame.ts';
import { explainQuorum } from '../quorum-advice.ts';
import type { Keys } from './open-keys.ts';

export const serveKeys = ({ serve }: Pick<Api, 'serve'>, keys: Keys): void => {
  const answer = async () => ({
    body: { keys: await keys.status().catch(explainQuorum('show the state of the keys')) },
  });

  serve(keyRoutes.showKeys, answer);
  serve(keyRoutes.rotateKeys, async (request) => {
    const { overlapSeconds = overlapSecondsDefault } = request.body;
    await keys.rotate(overlapSeconds * secondMs).catch(explainQuorum('rotate the keys'));
    request.record('keys.rotate', 'cluster', { overlapSeconds });
    return answer();
  });
  serve(keyRoutes.endKeyOverlap, async (request) => {
    await keys.endOverlap().catch(explainQuorum('end the overlap'));
    request.record('keys.end-overlap', 'cluster');
    return answer();
  });
};
