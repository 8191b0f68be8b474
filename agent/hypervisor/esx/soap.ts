/** The vSphere API's SOAP messages as plain values. Text is only ever written through the XML escaper. */
import { type ErrorCode, ShoalError } from '../../../proto/error.ts';
import { element, type Xml, xmlDocument } from '../../object/s3/xml.ts';
import { childOf, parseXml, textOf, type XmlNode } from '../../object/s3/xml-reader.ts';
import { sessionExpired } from '../remote/login.ts';

/** A managed object. */
export class Ref {
  readonly type: string;
  readonly id: string;

  constructor(type: string, id: string) {
    this.type = type.replace(/\W/g, '');
    this.id = id;
  }
}

/**
 * A data object. The host insists on the order of its schema, so the fields must be written in that order. `$type`
 * names a subtype, and `$text` is the content of a simple value that needs one.
 */
export interface Fields {
  readonly $type?: string;
  readonly $text?: string;
  readonly [name: string]: Value;
}
export type Value = string | number | boolean | undefined | Ref | Fields | readonly Value[];

const encodeFields = (fields: Fields): Xml[] =>
  Object.entries(fields).flatMap(([name, value]) => (name.startsWith('$') ? [] : encode(name, value)));

const encode = (name: string, value: Value): Xml[] => {
  if (value === undefined) return [];
  if (typeof value !== 'object') return [element(name, value)];
  if (value instanceof Ref) return [element(name, value.id, ` type="${value.type}"`)];
  if (Array.isArray(value)) return value.flatMap((item) => encode(name, item));
  const fields = value as Fields;
  return [
    element(name, fields.$text ?? encodeFields(fields), fields.$type ? ` xsi:type="${fields.$type}"` : ''),
  ];
};

const namespaces =
  ' xmlns:soapenv="http://schemas.xmlsoap.org/soap/envelope/" xmlns:xsd="http://www.w3.org/2001/XMLSchema"' +
  ' xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance"';

export const encodeCall = (method: string, target: Ref, args: Fields): string => {
  const call = element(method, encodeFields({ _this: target, ...args }), ' xmlns="urn:vim25"');
  return xmlDocument(element('soapenv:Envelope', [element('soapenv:Body', [call])], namespaces));
};

/** Hosts differ in the prefix that they give the namespace of `xsi:type`. */
export const typeOf = (node: XmlNode | undefined): string =>
  Object.entries(node?.attributes ?? {})
    .find(([name]) => name.endsWith(':type'))?.[1]
    .replace(/[^\w:]/g, '') ?? '';

export const refOf = (node: XmlNode | undefined): Ref => {
  if (node?.attributes.type) return new Ref(node.attributes.type, node.text);
  throw new ShoalError('UNREACHABLE', 'The ESX host left a managed object out of its answer');
};

/** The others are CONFLICT, which is not tried again. */
const faultCodes: ReadonlyMap<string, ErrorCode> = new Map([
  ['ConcurrentAccess', 'BUSY'],
  ['FileLocked', 'BUSY'],
  ['HostCommunication', 'UNREACHABLE'],
  ['InaccessibleDatastore', 'BUSY'],
  ['InvalidHostState', 'BUSY'],
  ['RequestCanceled', 'BUSY'],
  ['TaskInProgress', 'BUSY'],
  // These two mean that something changed since it was read. A task is lost when the host's agent restarts.
  ['InvalidPowerState', 'BUSY'],
  ['ManagedObjectNotFound', 'BUSY'],
  ['NoDiskSpace', 'NO_CAPACITY'],
]);

export const faultOf = (method: string, fault: string, text = ''): ShoalError =>
  fault === 'NotAuthenticated'
    ? sessionExpired()
    : new ShoalError(
        faultCodes.get(fault) ?? 'CONFLICT',
        `ESX refused ${method}: ${fault} ${text.slice(0, 500)}`.trim(),
        {
          details: { fault },
        },
      );

/** For `catch`. */
export const ignoreFault =
  (fault: string) =>
  (thrown: unknown): undefined => {
    if (thrown instanceof ShoalError && thrown.details.fault === fault) return undefined;
    throw thrown;
  };

/** The `returnval` of a call, if it has one. Throws the host's fault, or UNREACHABLE if the text is not an answer. */
export const parseAnswer = (method: string, text: string): XmlNode | undefined => {
  let answer: XmlNode | undefined;
  try {
    answer = childOf(parseXml(text), 'Body')?.children[0];
  } catch {}
  if (answer?.name === `${method}Response`) return childOf(answer, 'returnval');
  if (answer?.name !== 'Fault')
    throw new ShoalError('UNREACHABLE', `Cannot call ${method}: the host's answer is not the vSphere API`);
  throw faultOf(method, typeOf(childOf(answer, 'detail')?.children[0]), textOf(answer, 'faultstring'));
};
