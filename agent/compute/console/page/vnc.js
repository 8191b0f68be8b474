// Runs in the browser. The agent serves the noVNC library under novnc/.
const { default: RFB } = await import(new URL('novnc/core/rfb.js', location.href));

const status = document.querySelector('output');
const button = document.querySelector('button');

const address = new URL(`socket${location.search}`, location.href);
const screen = new RFB(document.querySelector('main'), address.href.replace(/^http/, 'ws'));
screen.scaleViewport = true;

screen.addEventListener('connect', () => {
  status.textContent = 'Connected';
  button.disabled = false;
  screen.focus();
});
screen.addEventListener('disconnect', () => {
  status.textContent = 'Disconnected. Reload the page, or request a new console URL if this one has expired.';
  button.disabled = true;
});
button.addEventListener('click', () => {
  screen.sendCtrlAltDel();
  screen.focus();
});
