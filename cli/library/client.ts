/** The client library for all APIs, `shoal/client`. `client-api.d.ts` documents it. */
import { openServices as open } from '../../proto/client/client.ts';
import { connect as logIn } from '../client.ts';
import type * as Api from './client-api.d.ts';

export const connect: typeof Api.connect = (options = {}) => logIn(options);
export const openServices: typeof Api.openServices = open;
