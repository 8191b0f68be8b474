/** Short messages in a corner of the page. A failure, or a message with details, stays until the user closes it. */

import { createStore, useStore } from '../store.ts';
import { type Children, html } from './html.ts';
import { icon } from './icon.ts';

const successShownMs = 5_000;
const shownMax = 3;

interface Toast {
  readonly id: number;
  readonly text: string;
  readonly isFailure: boolean;
  readonly details: Children;
}

const toasts = createStore<readonly Toast[]>([]);
let lastId = 0;

const dismiss = (id: number): void => toasts.set(toasts.get().filter((toast) => toast.id !== id));

const show = (text: string, isFailure: boolean, details?: Children): void => {
  const id = ++lastId;
  toasts.set([...toasts.get(), { id, text, isFailure, details }].slice(-shownMax));
  if (!isFailure && !details) setTimeout(() => dismiss(id), successShownMs);
};

export const showSuccess = (text: string, details?: Children): void => show(text, false, details);

export const isCancellation = (error: unknown): boolean => (error as Error).name === 'AbortError';

export const showFailure = (what: string, error: unknown): void => {
  if (!isCancellation(error)) show(`${what}: ${(error as Error).message}`, true);
};

export const clearToasts = (): void => toasts.set([]);

export const Toasts = (): Children => html`<div class="toasts" aria-live="polite">
  ${useStore(toasts).map(
    ({ id, text, isFailure, details }) => html`
      <div key=${id} class="toast ${isFailure ? 'bad' : 'good'}" role=${isFailure ? 'alert' : undefined}>
        ${icon(isFailure ? 'warning' : 'check')}
        <div><p>${text}</p>${details}</div>
        <button class="plain" aria-label="Dismiss" onClick=${() => dismiss(id)}>${icon('close')}</button>
      </div>`,
  )}
</div>`;
