/** Flavors: what a server may be as large as. */
import { type Static, Type } from 'typebox';
import {
  Count,
  call,
  computeRoute,
  Flag,
  Listed,
  Name,
  Nullable,
  Since,
  Strict,
  Text,
  Wrapped,
} from './schema.ts';

const Description = Nullable(Type.String({ maxLength: 65535 }));
const ExtraSpecs = Type.Record(
  Type.String({ pattern: '^[a-zA-Z0-9-_:. ]{1,255}$' }),
  Type.Union([Text, Type.Number()]),
  Strict,
);
const Access = Type.Optional(Type.Object({ tenant: Name }, Strict));
const FlavorAction = Type.Object(
  { addTenantAccess: Access, removeTenantAccess: Access },
  { ...Strict, minProperties: 1, maxProperties: 1 },
);

export const CreateFlavor = Type.Object(
  {
    flavor: Type.Object(
      {
        name: Name,
        id: Type.Optional(Nullable(Type.Union([Type.String({ maxLength: 255 }), Type.Integer()]))),
        ram: Count(1),
        vcpus: Count(1),
        disk: Count(0),
        'OS-FLV-EXT-DATA:ephemeral': Type.Optional(Count(0)),
        swap: Type.Optional(Count(0)),
        rxtx_factor: Type.Optional(
          Type.Union([
            Type.Number({ exclusiveMinimum: 0 }),
            Type.String({ maxLength: 30, pattern: '^[0-9]+(\\.[0-9]+)?$' }),
          ]),
        ),
        'os-flavor-access:is_public': Type.Optional(Flag),
        description: Since(55, Description),
      },
      Strict,
    ),
  },
  Strict,
);
export type CreateFlavor = Static<typeof CreateFlavor>;

const FlavorAnswer = Type.Object({ flavor: Type.Record(Type.String(), Type.Unknown()) });

export const flavorRoutes = {
  listFlavors: computeRoute({
    name: 'listFlavors',
    method: 'GET',
    path: '/v2.1/flavors',
    policy: 'token',
    answer: Type.Object({ flavors: Type.Array(Listed) }),
    status: 200,
  }),
  listFlavorsDetail: computeRoute({
    name: 'listFlavorsDetail',
    method: 'GET',
    path: '/v2.1/flavors/detail',
    policy: 'token',
    answer: Type.Object({ flavors: Type.Array(Type.Record(Type.String(), Type.Unknown())) }),
    status: 200,
  }),
  showFlavor: computeRoute({
    name: 'showFlavor',
    method: 'GET',
    path: '/v2.1/flavors/:flavorId',
    policy: 'token',
    answer: FlavorAnswer,
    status: 200,
  }),
  createFlavor: computeRoute({
    name: 'createFlavor',
    method: 'POST',
    path: '/v2.1/flavors',
    policy: 'admin',
    body: CreateFlavor,
    answer: FlavorAnswer,
    status: 200,
  }),
  deleteFlavor: computeRoute({
    name: 'deleteFlavor',
    method: 'DELETE',
    path: '/v2.1/flavors/:flavorId',
    policy: 'admin',
    status: 202,
  }),
  listExtraSpecs: computeRoute({
    name: 'listExtraSpecs',
    method: 'GET',
    path: '/v2.1/flavors/:flavorId/os-extra_specs',
    policy: 'token',
    answer: Type.Object({ extra_specs: Type.Record(Type.String(), Type.String()) }),
    status: 200,
  }),
  updateFlavor: call('updateFlavor', 'PUT /flavors/:flavorId', 'admin', {
    since: 55,
    body: Wrapped('flavor', { description: Description }),
  }),
  setExtraSpecs: call('setExtraSpecs', 'POST /flavors/:flavorId/os-extra_specs', 'admin', {
    body: Type.Object({ extra_specs: ExtraSpecs }, Strict),
  }),
  showExtraSpec: call('showExtraSpec', 'GET /flavors/:flavorId/os-extra_specs/:key', 'token'),
  setExtraSpec: call('setExtraSpec', 'PUT /flavors/:flavorId/os-extra_specs/:key', 'admin', {
    body: ExtraSpecs,
  }),
  deleteExtraSpec: call('deleteExtraSpec', 'DELETE /flavors/:flavorId/os-extra_specs/:key', 'admin'),
  listFlavorAccess: call('listFlavorAccess', 'GET /flavors/:flavorId/os-flavor-access', 'admin'),
  changeFlavorAccess: call('changeFlavorAccess', 'POST /flavors/:flavorId/action', 'admin', {
    body: FlavorAction,
  }),
} as const;
