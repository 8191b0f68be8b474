/** Flavors, for the commands that name one. */
import type { Pairs } from '../command/values.ts';
import { collection } from '../resource/collection.ts';
import { idColumn, type Kind, nameColumn } from '../resource/kind.ts';
import { callBaseCompute, callCompute, type Service } from '../resource/service.ts';

export interface FlavorRow {
  readonly id: string;
  readonly name: string;
  readonly vcpus: number;
  readonly ram: number;
  readonly disk: number;
  readonly extra_specs?: Pairs;
}

const flavorsIn = (service: Service) => {
  const rows = collection<FlavorRow>(service, 'flavor', '/detail');
  return {
    ...rows,
    noun: 'flavor',
    columns: [
      idColumn,
      nameColumn,
      { title: 'VCPUS', value: (row) => row.vcpus, right: true },
      { title: 'RAM MiB', value: (row) => row.ram, right: true },
      { title: 'DISK GiB', value: (row) => row.disk, right: true },
      {
        title: 'EXTRA SPECS',
        value: (row) =>
          Object.entries(row.extra_specs ?? {})
            .map((spec) => spec.join('='))
            .join(' '),
      },
    ],
    list: (api) => rows.list(api, { is_public: 'none' }),
  } satisfies Kind<FlavorRow>;
};

export const flavors = flavorsIn(callCompute);
/** Without extra specs, so that `server create` also works through a host of the first release. */
export const baseFlavors = flavorsIn(callBaseCompute);
