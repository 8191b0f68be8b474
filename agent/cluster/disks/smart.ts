/** What a disk reports about its own health, read from `smartctl --json` of smartmontools 7 or later. */
import { execFile } from 'node:child_process';
import type { DiskDevice } from '../../../proto/rest/cluster/host.ts';
import { secondMs } from '../../../proto/units.ts';
import { commandEnv } from '../../base/command.ts';
import { type AtaMeasure, ataRules } from './ata-attributes.ts';

/** Of the endurance that the maker states. The rest lasts long enough to get a new disk. */
const wornPercent = 90;
/** Many healthy disks have a few. */
const remappedSectorsMin = 10;
/** The bit of NVMe's critical warning that a hot room sets. Moving data would only heat the disk more. */
const nvmeTemperatureBit = 2;
/** SCSI's additional sense code for a warning, and its qualifiers for heat and cold (SPC-5). */
const scsiWarning = { asc: 0x0b, temperatures: [0x01, 0x0a, 0x0b, 0x0c, 0x0d] };
const textCharsMax = 64;
const timeoutMs = 30 * secondMs;

const at = (value: unknown, path: string): unknown =>
  path.split('.').reduce((inner, key) => (inner as Record<string, unknown> | undefined)?.[key], value);
const numberAt = (value: unknown, path: string): number | undefined => {
  const found = at(value, path);
  return typeof found === 'number' ? found : undefined;
};
const textAt = (value: unknown, path: string): string | undefined => {
  const found = at(value, path);
  return typeof found === 'string' ? found.replace(/\p{C}/gu, '').slice(0, textCharsMax) : undefined;
};
const highest = (values: readonly (number | undefined)[]): number =>
  Math.max(0, ...values.map((value) => value ?? 0));

const listAt = (value: unknown, path: string): unknown[] => {
  const found = at(value, path);
  return Array.isArray(found) ? found : [];
};

/** ATA's "Percentage Used Endurance Indicator". Unlike the attributes, it means the same for every maker. */
const standardWearIn = (report: unknown): number | undefined => {
  const page = listAt(report, 'ata_device_statistics.pages').find((each) => numberAt(each, 'number') === 7);
  return numberAt(
    listAt(page, 'table').find((row) => numberAt(row, 'offset') === 8),
    'value',
  );
};

const ataMeasures = (report: unknown, measure: AtaMeasure): number[] =>
  listAt(report, 'ata_smart_attributes.table').flatMap((row) => {
    const rule = ataRules.get(textAt(row, 'name') ?? '');
    if (rule?.measure !== measure) return [];
    return rule.read({
      id: numberAt(row, 'id'),
      value: numberAt(row, 'value'),
      // `raw.value` may pack several counters into its 48 bits.
      raw: textAt(row, 'raw.string') ?? '',
      family: textAt(report, 'model_family') ?? '',
    });
  });

const problemsIn = (report: unknown): string[] => {
  const nvme = at(report, 'nvme_smart_health_information_log');

  const unreadable = highest([
    numberAt(nvme, 'media_errors'),
    ...ataMeasures(report, 'unreadable'),
    ...['read', 'write', 'verify'].map((kind) =>
      numberAt(report, `scsi_error_counter_log.${kind}.total_uncorrected_errors`),
    ),
  ]);
  const remapped = highest([numberAt(report, 'scsi_grown_defect_list'), ...ataMeasures(report, 'remapped')]);
  const wear = highest([
    numberAt(nvme, 'percentage_used'),
    numberAt(report, 'scsi_percentage_used_endurance_indicator'),
    standardWearIn(report) ?? highest(ataMeasures(report, 'wear')),
  ]);
  const isOnlyHot =
    numberAt(nvme, 'critical_warning') === nvmeTemperatureBit ||
    (numberAt(report, 'smart_status.scsi.asc') === scsiWarning.asc &&
      scsiWarning.temperatures.includes(numberAt(report, 'smart_status.scsi.ascq') ?? 0));
  return [
    at(report, 'smart_status.passed') === false && !isOnlyHot && 'it expects to fail',
    unreadable > 0 && `uncorrectable errors: ${unreadable}`,
    remapped >= remappedSectorsMin && `remapped sectors: ${remapped}`,
    wear >= wornPercent && `endurance used: ${wear}%`,
  ].filter((text) => text !== false);
};

/** Its health is `unknown` if the output has no verdict, as for a virtual disk or one that sleeps. */
export const parseSmart = (name: string, output: string): DiskDevice => {
  let report: unknown;
  try {
    report = JSON.parse(output);
  } catch {
    return { name, health: 'unknown' };
  }
  const model = textAt(report, 'model_name') ?? textAt(report, 'scsi_model_name');
  const serial = textAt(report, 'serial_number');
  const problem = problemsIn(report).join(', ');
  const hasVerdict = typeof at(report, 'smart_status.passed') === 'boolean';
  return {
    name,
    ...(model && { model }),
    ...(serial && { serial }),
    health: problem ? 'failing' : hasVerdict ? 'good' : 'unknown',
    ...(problem && { problem }),
  };
};

/** Does not wake a disk that sleeps. smartctl's exit status is a set of flags that its output repeats. */
export const readSmart = (device: string, signal: AbortSignal): Promise<DiskDevice> =>
  new Promise((resolve) => {
    const words = [
      '--json',
      '--info',
      '--health',
      '--attributes',
      '--log=error',
      '--log=devstat',
      '--nocheck=standby',
      device,
    ];
    const env = { ...commandEnv, PATH: [process.env.PATH ?? [], commandEnv.PATH].flat().join(':') };
    // Not a timeout of `execFile`, which waits for a process that a dying disk may never let end.
    const ending = AbortSignal.any([signal, AbortSignal.timeout(timeoutMs)]);
    execFile('smartctl', words, { env, signal: ending }, (_error, output) =>
      resolve(parseSmart(device, output)),
    );
  });
