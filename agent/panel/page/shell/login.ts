/** The login page. */
import { useEffect } from 'preact/hooks';
import { logIn } from '../session.ts';
import { form } from '../ui/form.ts';
import { type Children, html } from '../ui/html.ts';

export const LoginPage = ({ notice }: { readonly notice?: string }): Children => {
  useEffect(() => {
    document.title = 'Log in · shoal';
    document.querySelector('input')?.focus();
  }, []);
  return html`<main class="login">
    <h1 class="brand"><img src="/panel/page/icon.svg" alt="" width="44" height="44" />shoal</h1>
    <div class="card">
      ${form({
        intro: notice && html`<p role="status">${notice}</p>`,
        fields: [
          { name: 'user', label: 'User', attributes: { autocomplete: 'username' } },
          {
            name: 'password',
            label: 'Password',
            type: 'password',
            attributes: { autocomplete: 'current-password' },
            errors: /password/i,
          },
          { name: 'domain', label: 'Domain', value: 'Default' },
        ],
        submitLabel: 'Log in',
        submit: ({ user, domain, password }) => logIn(user, domain, password),
      })}
    </div>
  </main>`;
};
