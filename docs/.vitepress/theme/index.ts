import type { Theme } from 'vitepress';
import defaultTheme from 'vitepress/theme-without-fonts';
import { Diagram } from './diagram.ts';
import './style.css';

const weightOf = (link: string): number => {
  if (/\/(concepts|guides|operate)\b(?!\/earlier)/.test(link)) return 1;
  if (link.includes('/findings')) return 0.8;
  return /\/(api|reference|GLOSSARY)\b/.test(link) ? 0.5 : 0.25;
};

/** They cannot be in `config.ts`: VitePress evaluates a function from there, which the content security policy forbids. */
const searchOptions = {
  combineWith: 'AND',
  fuzzy: 0.1,
  // "HA" and "VM" are words, and not the start of "handler" or "VMFS".
  prefix: (term: string): boolean => term.length > 2,
  // Every word must occur, so those of a question are left out.
  processTerm: (term: string): string => term.toLowerCase().replace(/^(how|do|can|i|to|a|an|my|the)$/, ''),
  boostDocument: weightOf,
};

export default {
  extends: defaultTheme,
  enhanceApp({ app, siteData }) {
    app.component('Diagram', Diagram);
    siteData.value.themeConfig.search.options.miniSearch = { searchOptions };
  },
} satisfies Theme;
