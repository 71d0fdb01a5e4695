'use strict';
{
  const map = document.querySelector('.map');
  const pointed = document.getElementById('pointed');
  const help = 'A click or Enter opens a level, group, or operation. Arrow keys move, and Escape goes back.';
  const rows = ['.level>button', '.part>button', 'a'];
  // Shows only one level or group; without one, everything.
  const open = (only) => {
    for (const part of map.querySelectorAll('.level,.part')) {
      part.hidden = !!only && !part.contains(only) && !only.contains(part);
      part.classList.toggle('open', part === only);
      part.firstElementChild.setAttribute('aria-pressed', part.contains(only));
    }
  };
  const above = (element) => element?.parentElement.closest('.level,.part') ?? null;
  // The whole map is one stop of the Tab key.
  let stop = map.querySelector('button');
  if (stop) stop.tabIndex = 0;
  map.addEventListener('focusin', ({ target }) => {
    stop.tabIndex = -1;
    stop = target;
    stop.tabIndex = 0;
    pointed.innerText = `${help}\n${target.title}`;
  });
  map.addEventListener('mouseover', ({ target }) => {
    pointed.innerText = `${help}\n${target.closest('[title]')?.title ?? ''}`;
  });
  map.addEventListener('click', ({ target }) => {
    const part = target.closest('button')?.parentElement;
    if (part) open(part.matches('.open') ? above(part) : part);
    // Marks the entry of the history that Back returns to. Some browsers refuse this for files.
    else try { history.replaceState({ ...history.state, isAtMap: true }, ''); } catch { /* Escape works without it */ }
  });
  const returnToMap = () => {
    stop?.focus({ preventScroll: true, focusVisible: true });
    stop?.scrollIntoView({ block: 'center' });
  };
  // The browser restores its own position after this event.
  window.addEventListener('popstate', ({ state }) => { if (state?.isAtMap) setTimeout(returnToMap); });
  document.getElementById('operations-table').addEventListener('keydown', ({ key }) => { if (key === 'Escape') returnToMap(); });
  map.addEventListener('keydown', (event) => {
    const { target, key } = event;
    const depth = rows.findIndex((row) => target.matches(row));
    if (depth < 0 || event.altKey || event.ctrlKey || event.metaKey) return;
    const shown = (within, row) => Array.from(within.querySelectorAll(row)).filter((it) => !it.closest('[hidden]'));
    const row = shown(map, rows[depth]);
    const move = {
      ArrowLeft: () => row[row.indexOf(target) - 1],
      ArrowRight: () => row[row.indexOf(target) + 1],
      Home: () => row[0],
      End: () => row.at(-1),
      ArrowUp: () => above(target.parentElement)?.firstElementChild,
      ArrowDown: () => rows[depth + 1] && shown(target.parentElement, rows[depth + 1])[0],
      Escape: () => open(above(map.querySelector('.open'))),
    }[key];
    if (!move) return;
    event.preventDefault();
    move()?.focus();
  });
  open(null);
  pointed.textContent = help;
}
