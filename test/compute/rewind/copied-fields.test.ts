import { readFileSync } from 'node:fs';
import test from 'ava';
import { bootFields, portFields, serverFields } from '../../../agent/compute/rewind/copied-fields.ts';

/** The fields of an interface, as its source declares them. */
const fieldsOf = (file, name) => {
  const source = readFileSync(new URL(`../../../agent/${file}`, import.meta.url), 'utf8');
  const [, body] = new RegExp(`^export interface ${name} [^\\n]*\\{\\n(.*?)^\\}`, 'ms').exec(source);
  return [...body.matchAll(/^ {2}(?:readonly )?(\w+)\??:/gm)].map(([, field]) => field);
};

for (const { noun, fates, fields } of [
  { noun: 'a server', fates: serverFields, fields: fieldsOf('compute/record/server.ts', 'Server') },
  { noun: 'its boot record', fates: bootFields, fields: fieldsOf('compute/record/server.ts', 'ServerBoot') },
  {
    noun: 'a port',
    fates: portFields,
    fields: [
      ...fieldsOf('network/port.ts', 'PortDetails'),
      ...fieldsOf('network/records.ts', 'PortRecord'),
      ...fieldsOf('network/records.ts', 'Resource'),
      ...fieldsOf('fabric/spec/port-spec.ts', 'PortSpec'),
    ],
  },
])
  test(`it is decided for each field of ${noun} whether a clone takes it`, (t) => {
    t.deepEqual(Object.keys(fates).sort(), [...new Set(fields)].sort());
  });
