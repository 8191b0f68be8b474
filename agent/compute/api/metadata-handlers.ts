/** The six calls on metadata, which are the same for servers and for images. */

import { ShoalError } from '../../../proto/error.ts';
import type { computeRoutes } from '../../../proto/rest/compute.ts';
import type { Call, CallOf } from '../../http/frame.ts';
import type { Metadata } from '../server/servers.ts';
import { type Context, param, type Serve } from './context.ts';

type Routes = typeof computeRoutes;

interface Owner {
  read(context: Context, request: Call): Promise<Metadata>;
  change(context: Context, request: Call, next: (current: Metadata) => Metadata): Promise<Metadata>;
}

const requireKey = (request: Call, metadata: Metadata): string => {
  const key = param(request, 'key');
  if (!Object.hasOwn(metadata, key)) throw new ShoalError('NOT_FOUND', 'Metadata item was not found');
  return key;
};

export const metadataHandlers = ({ read, change }: Owner) => {
  const listMetadata: Serve<'listMetadata'> = async (context, request) => ({
    body: { metadata: await read(context, request) },
  });

  const replaceMetadata = async (context: Context, request: CallOf<Routes['replaceMetadata']>) => ({
    body: { metadata: await change(context, request, () => request.body.metadata) },
  });

  const updateMetadata: typeof replaceMetadata = async (context, request) => ({
    body: {
      metadata: await change(context, request, (current) => ({ ...current, ...request.body.metadata })),
    },
  });

  const showMetadataItem: Serve<'showMetadataItem'> = async (context, request) => {
    const metadata = await read(context, request);
    const key = requireKey(request, metadata);
    return { body: { meta: { [key]: metadata[key] ?? '' } } };
  };

  const setMetadataItem = async (context: Context, request: CallOf<Routes['setMetadataItem']>) => {
    const { meta } = request.body;
    if (Object.keys(meta).length !== 1)
      throw new ShoalError('BAD_REQUEST', 'Request body contains too many items');
    if (!Object.hasOwn(meta, param(request, 'key')))
      throw new ShoalError('BAD_REQUEST', 'Request body and URI mismatch');
    await change(context, request, (current) => ({ ...current, ...meta }));
    return { body: { meta } };
  };

  const deleteMetadataItem: Serve<'deleteMetadataItem'> = async (context, request) => {
    await change(context, request, (current) => {
      const { [requireKey(request, current)]: _, ...rest } = current;
      return rest;
    });
    return {};
  };

  return {
    listMetadata,
    replaceMetadata,
    updateMetadata,
    showMetadataItem,
    setMetadataItem,
    deleteMetadataItem,
  };
};
