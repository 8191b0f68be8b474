/** Short notations for whole answers. The outline `A(B=1 C)` stands for `<A><B>1</B><C/></A>`. */
import type { XmlNode } from '../../agent/object/s3/xml-reader.ts';

/** Where tests stop the clock, and that time as XML and as a header have it. */
export const noonMs = Date.UTC(2026, 10, 25, 12);
export const noon = '2026-11-25T12:00:00.000Z';
export const noonDate = 'Wed, 25 Nov 2026 12:00:00 GMT';
export const helloMd5 = '5d41402abc4b2a76b9719d911017c592';

export const outline = ({ name, text, children }: XmlNode): string =>
  children.length > 0 ? `${name}(${children.map(outline).join(' ')})` : name + (text && `=${text}`);

export const xmlOf = (text: string): string => {
  const open: string[] = [];
  return text.replaceAll(/\s*(?:(\w+)(\(|=[^\s)]*)?|\))/g, (_, name, rest = '') => {
    if (!name) return `</${open.pop()}>`;
    if (rest !== '(') return `<${name}>${rest.slice(1)}</${name}>`;
    open.push(name);
    return `<${name}>`;
  });
};

export const oneLine = (text: string): string => text.replaceAll(/\n\s*/g, ' ');

/** `Code: message Field=value`, of an S3 error that was thrown. */
export const thrownText = ({ message, details }): string =>
  [`${details.s3}:`, message, ...Object.entries(details.fields).map((pair) => pair.join('='))].join(' ');

/** The same of an S3 answer, or its status if it is no error. */
export const errorText = (answer): string => {
  if (!answer.code) return String(answer.status);
  const [, message, ...fields] = answer.xml.children.slice(0, -3);
  return [`${answer.code}:`, message.text, ...fields.map(outline)].join(' ');
};

const ofEveryAnswer =
  /^(date|connection|keep-alive|transfer-encoding|x-trans-id|x-amz-id-2|.*request-id|x-content-type-options|content-security-policy)$/;

export const headersOf = ({ headers }: { headers: Headers }, wanted = /./) =>
  Object.fromEntries([...headers].filter(([name]) => wanted.test(name) && !ofEveryAnswer.test(name)));
