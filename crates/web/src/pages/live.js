'use strict';
const connection = document.getElementById('connection');
const pause = document.getElementById('pause');
const say = (text, isTrouble) => {
  // Screen readers read out every change.
  if (connection.textContent !== text) connection.textContent = text;
  connection.className = isTrouble ? 'trouble' : '';
};

// Only what differs is changed, so that the focus, selected text, and scrolled logs stay as they are.
const isSame = (one, other) => one.nodeName === other.nodeName && one.id === other.id;
const patchChildren = (old, fresh) => {
  const wanted = new Set(Array.from(fresh.children, (child) => child.id));
  for (const child of Array.from(old.children)) if (child.id && !wanted.has(child.id)) child.remove();
  const children = Array.from(fresh.childNodes);
  children.forEach((child, at) => {
    const moved = child.id && Array.from(old.children).find(({ id }) => id === child.id);
    if (moved && moved !== old.childNodes[at]) old.insertBefore(moved, old.childNodes[at] ?? null);
    const here = old.childNodes[at];
    if (here && isSame(here, child)) patch(here, child);
    else old.insertBefore(child, here ?? null);
  });
  while (old.childNodes.length > children.length) old.lastChild.remove();
};
const patch = (old, fresh) => {
  if (old.isEqualNode(fresh)) return;
  if (old.nodeType !== Node.ELEMENT_NODE) { old.data = fresh.data; return; }
  // What the user has expanded stays so.
  if (old.open) fresh.setAttribute('open', '');
  for (const name of old.getAttributeNames()) if (!fresh.hasAttribute(name)) old.removeAttribute(name);
  for (const { name, value } of fresh.attributes) old.setAttribute(name, value);
  patchChildren(old, fresh);
};
const show = ({ title, ...parts }) => {
  if (title) document.title = title;
  for (const [id, markup] of Object.entries(parts)) {
    const fresh = document.createElement('template');
    fresh.innerHTML = markup;
    patchChildren(document.querySelector(`[data-part="${id}"]`), fresh.content);
  }
};

// The server sends something every few seconds. A connection that is silent for longer is dead.
const SILENCE = 30_000;
const RETRY = 1_000;
let source;
let timer;
let isPaused = false;
let hasStopped = false;
const after = (time, act) => { clearTimeout(timer); timer = setTimeout(act, time); };
const lost = () => {
  source.close();
  if (!hasStopped) say('The connection is lost, so this page may be out of date. Trying again.', true);
  after(RETRY, connect);
};
const connect = () => {
  source?.close();
  clearTimeout(timer);
  if (isPaused) return;
  source = new EventSource(location.pathname + location.search);
  after(SILENCE, lost);
  const on = (name, act) => source.addEventListener(name, (event) => {
    hasStopped = name === 'stopped';
    after(SILENCE, lost);
    act(JSON.parse(event.data));
  });
  on('parts', (parts) => {
    show(parts);
    say('Live');
    // A browser opens only six connections to a server. A tab in the background keeps one only to see a run end.
    if (document.hidden && !document.querySelector('[data-under-way]')) { source.close(); clearTimeout(timer); }
  });
  on('problem', (why) => say(`This page may be out of date: ${why}`, true));
  on('stopped', (text) => {
    say(text, true);
    // They lead nowhere now. A new connection brings them back.
    for (const link of document.querySelectorAll('[data-part] a')) link.removeAttribute('href');
  });
  source.addEventListener('error', lost);
};
pause.addEventListener('click', () => {
  isPaused = !isPaused;
  pause.textContent = isPaused ? 'Resume updates' : 'Pause updates';
  say(isPaused ? 'Paused' : 'Connecting');
  connect();
});
document.addEventListener('visibilitychange', () => { if (!document.hidden) connect(); });
window.addEventListener('pagehide', () => source.close());
pause.parentElement.hidden = false;
connect();
