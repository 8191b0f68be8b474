/** Light or dark. The panel follows the system unless the user has chosen otherwise in this browser. */
const storageKey = 'shoal.theme';

const systemTheme = (): string => (matchMedia('(prefers-color-scheme: dark)').matches ? 'dark' : 'light');

export const applyTheme = (): void => {
  document.documentElement.style.colorScheme = localStorage.getItem(storageKey) ?? '';
};

export const toggleTheme = (): void => {
  const next = (localStorage.getItem(storageKey) ?? systemTheme()) === 'dark' ? 'light' : 'dark';
  if (next === systemTheme()) localStorage.removeItem(storageKey);
  else localStorage.setItem(storageKey, next);
  applyTheme();
};
