/** The host that an operator names. */
import { ShoalError } from '../../proto/error.ts';
import type { Member, Members } from '../membership/port.ts';

export const findHost = (members: Members, wanted = ''): Member => {
  const [found, ...namesakes] = members
    .list()
    .filter(({ hostId, name }) => hostId === wanted || name === wanted);
  if (namesakes.length > 0)
    throw new ShoalError(
      'CONFLICT',
      `Cannot tell which host is "${wanted}": several have that name. Give its id`,
    );
  if (!found)
    throw new ShoalError('NOT_FOUND', `Cannot find host "${wanted}". "shoal host list" shows all hosts`);
  return found;
};
