/** A request as a client of OAuth has signed it: on the address that it used. */
import { apiPrefix } from '../../../proto/rest/route.ts';
import type { ApiRequest } from '../../http/port.ts';
import type { LoginRequest } from '../known.ts';

/** For routes without a parameter in their path. */
export const signedRequestOf = ({
  origin,
  route,
  method,
  query,
  headers,
  remoteAddress,
}: Pick<
  ApiRequest,
  'origin' | 'route' | 'method' | 'query' | 'headers' | 'remoteAddress'
>): LoginRequest => ({
  remoteAddress,
  method,
  url: `${origin}${apiPrefix.identity}${route.path}`,
  query,
  authorization: headers.authorization,
});
