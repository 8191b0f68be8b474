/** Text for the user to take away: into the clipboard, or as a file. */
import { useState } from 'preact/hooks';
import { type Children, element, html } from './html.ts';
import { icon } from './icon.ts';

const confirmedMs = 2_000;

const Copyable = ({ label, text }: { readonly label: string; readonly text: string }): Children => {
  const [isCopied, setCopied] = useState(false);
  const copy = async (event: Event): Promise<void> => {
    // Browsers offer the clipboard API only over HTTPS.
    if (navigator.clipboard) await navigator.clipboard.writeText(text);
    else {
      getSelection()?.selectAllChildren((event.currentTarget as Element).previousElementSibling as Element);
      document.execCommand('copy');
    }
    setCopied(true);
    setTimeout(() => setCopied(false), confirmedMs);
  };
  return html`<div class="copyable">
    <pre>${text}</pre>
    <button type="button" class="plain" aria-label=${isCopied ? 'Copied' : `Copy ${label}`} onClick=${copy}>
      ${icon(isCopied ? 'check' : 'copy')}
    </button>
  </div>`;
};

export const copyable = (label: string, text: string): Children => element(Copyable, { label, text });

export const saveFile = (name: string, content: Blob | string): void => {
  const url = URL.createObjectURL(new Blob([content], { type: 'application/octet-stream' }));
  Object.assign(document.createElement('a'), { href: url, download: name }).click();
  // The browser holds the blob itself by the next task.
  setTimeout(() => URL.revokeObjectURL(url));
};

/** One word for a POSIX shell, whatever it contains. */
export const shellWord = (text: string): string =>
  /^[\w@%+=:,./-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;
