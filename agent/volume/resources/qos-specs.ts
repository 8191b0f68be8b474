/** QoS specs: named limits on I/O that administrators give to volume types. */
import { ShoalError } from '../../../proto/error.ts';
import {
  checkLimit,
  checkTogether,
  collectLimits,
  type IoLimits,
  limitMax,
  limitNames,
  limitOf,
  rateNames,
} from '../../disk/io-limits.ts';
import type { Key, Reader, Transaction } from '../../table/transaction/port.ts';
import { invalidType, notFound } from '../errors.ts';
import { isPossibleId } from '../model/collections.ts';
import { checkMetadataSize } from '../model/metadata.ts';
import type { Metadata } from '../port.ts';
import type { QosRecord, TypeRecord, VolumeRecord } from '../records.ts';
import { allTypes, findType, saveType } from './types.ts';

const qosKey = (id: string): Key => ['qos', 'all', id];

/** Other keys are labels, as they are for a Cinder driver that does not know them. */
const limitKeys = new Set<string>([
  ...limitNames,
  ...rateNames.flatMap((rate) => [`${rate}_per_gb`, `${rate}_per_gb_min`]),
]);

/** As in Cinder, a rate per GiB replaces the fixed rate, and `_max` is then its upper bound instead of a burst. */
const limitsFor = (specs: Metadata, sizeGib: number): IoLimits => {
  const stated = (key: string): number => limitOf(specs[key]) ?? 0;
  return collectLimits(limitNames, (name) => {
    const rate = name.replace(/_max$/, '');
    if (!limitKeys.has(`${rate}_per_gb`) || specs[`${rate}_per_gb`] === undefined) return stated(name);
    if (name !== rate) return undefined;
    const scaled = Math.max(stated(`${rate}_per_gb`) * sizeGib, stated(`${rate}_per_gb_min`));
    return Math.min(scaled, stated(`${rate}_max`) || limitMax);
  });
};

const checkSpecs = (specs: Metadata): void => {
  checkMetadataSize(specs);
  for (const [key, value] of Object.entries(specs)) if (limitKeys.has(key)) checkLimit(key, value);
  for (const rate of rateNames)
    if (limitOf(specs[`${rate}_per_gb_min`]) && specs[`${rate}_per_gb`] === undefined)
      throw new ShoalError(
        'BAD_REQUEST',
        `Cannot set these limits: ${rate}_per_gb_min needs ${rate}_per_gb.`,
      );
  // Which limits there are does not depend on the size.
  checkTogether(limitsFor(specs, 1));
};

export const allQos = (reader: Reader): Promise<QosRecord[]> => reader.list('qos', 'all');

/** Throws NOT_FOUND. */
export const requireQos = async (reader: Reader, id: string): Promise<QosRecord> => {
  const qos = isPossibleId(id) ? await reader.get<QosRecord>(qosKey(id)) : undefined;
  if (!qos) throw notFound('QoS specs', id);
  return qos;
};

export const saveQos = async (tx: Transaction, qos: QosRecord): Promise<QosRecord> => {
  checkSpecs(qos.specs);
  if ((await allQos(tx)).some(({ id, name }) => name === qos.name && id !== qos.id))
    throw new ShoalError('CONFLICT', `QoS Specs ${qos.name} already exists.`);
  tx.set(qosKey(qos.id), qos);
  return qos;
};

export const typesWithQos = async (reader: Reader, { id }: QosRecord): Promise<TypeRecord[]> =>
  (await allTypes(reader)).filter(({ qosId }) => qosId === id);

export const associate = async (tx: Transaction, { id }: QosRecord, type: TypeRecord): Promise<void> => {
  if (type.qosId && type.qosId !== id)
    throw invalidType(`Type ${type.id} is already associated with another qos specs: ${type.qosId}`);
  await saveType(tx, { ...type, qosId: id });
};

/** Types that have other specs, or none, stay as they are. */
export const disassociate = async (
  tx: Transaction,
  { id }: QosRecord,
  types: readonly TypeRecord[],
): Promise<void> => {
  for (const { qosId, ...type } of types) if (qosId === id) await saveType(tx, type);
};

export const deleteQos = async (tx: Transaction, qos: QosRecord, isForced: boolean): Promise<void> => {
  const types = await typesWithQos(tx, qos);
  if (types.length > 0 && !isForced) throw new ShoalError('BAD_REQUEST', 'Qos specs still in use.');
  await disassociate(tx, qos, types);
  tx.set(qosKey(qos.id), undefined);
};

export const limitsOfVolume = async (
  reader: Reader,
  { typeId, sizeGib }: VolumeRecord,
): Promise<IoLimits> => {
  const qosId = (await findType(reader, typeId))?.qosId;
  const qos = qosId && (await reader.get<QosRecord>(qosKey(qosId)));
  return qos ? limitsFor(qos.specs, sizeGib) : {};
};
