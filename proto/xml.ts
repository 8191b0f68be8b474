/** XML as a small tree of elements. A document type is refused, so there are no entities to multiply and nothing to fetch. */
import { SaxesParser } from 'saxes';

export interface XmlNode {
  /** Without its namespace prefix. */
  readonly name: string;
  readonly text: string;
  readonly children: readonly XmlNode[];
  /** `xsi:type` of a grantee and the like. */
  readonly attributes: Readonly<Record<string, string>>;
}

interface Open {
  readonly name: string;
  readonly attributes: Readonly<Record<string, string>>;
  readonly children: XmlNode[];
  text: string;
}

const localName = (name: string): string => name.slice(name.indexOf(':') + 1);

/** Throws an Error whose message starts with the line and column. */
export const parseXmlTree = (
  text: string,
  { depthMax, elementsMax }: { readonly depthMax: number; readonly elementsMax: number },
): XmlNode => {
  const parser = new SaxesParser();
  const open: Open[] = [];
  let found: XmlNode | undefined;
  let elements = 0;
  parser.on('doctype', () => parser.fail('a document type is not allowed.'));
  parser.on('opentag', (tag) => {
    elements += 1;
    if (elements > elementsMax) parser.fail(`more than ${elementsMax} elements.`);
    if (open.length >= depthMax) parser.fail(`nested more than ${depthMax} deep.`);
    const attributes = Object.entries(tag.attributes).map(([name, value]) => [name, String(value)]);
    open.push({
      name: localName(tag.name),
      attributes: Object.fromEntries(attributes),
      children: [],
      text: '',
    });
  });
  const addText = (piece: string): void => {
    const current = open.at(-1);
    if (current) current.text += piece;
  };
  parser.on('text', addText);
  parser.on('cdata', addText);
  parser.on('closetag', () => {
    const done = open.pop();
    if (!done) return;
    const parent = open.at(-1);
    if (parent) parent.children.push(done);
    else found = done;
  });
  parser.write(text).close();
  if (!found) throw parser.makeError('no root element.');
  return found;
};

export const childrenOf = (node: XmlNode, name: string): readonly XmlNode[] =>
  node.children.filter((child) => child.name === name);
export const childOf = (node: XmlNode, name: string): XmlNode | undefined =>
  node.children.find((child) => child.name === name);
/** Undefined where there is no such element. */
export const textOf = (node: XmlNode, name: string): string | undefined => childOf(node, name)?.text.trim();
