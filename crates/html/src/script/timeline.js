'use strict';
for (const timeline of document.querySelectorAll('.timeline')) {
  const scroll = timeline.querySelector('.scroll');
  const said = timeline.querySelector('output');
  const kinds = new Map(Array.from(timeline.querySelectorAll('[data-kind]'), (kind) => [kind.dataset.kind, kind.textContent]));
  const short = (tenths) => {
    const all = Math.floor(tenths / 10);
    const two = (n) => String(n).padStart(2, '0');
    if (tenths < 600) return `${(tenths / 10).toFixed(1)}s`;
    if (all < 3600) return `${Math.floor(all / 60)}m${two(all % 60)}s`;
    return `${Math.floor(all / 3600)}h${two(Math.floor(all / 60) % 60)}m`;
  };
  // All rows of all clusters, with their bars. They are read when somebody first wants to know something.
  let rows;
  const read = () => {
    const texts = timeline.querySelector('[data-order]');
    const names = texts.textContent.split('\n');
    const order = texts.dataset.order.split(' ');
    let next = 0;
    return Array.from(timeline.querySelectorAll('.rows .bars'), (row) => ({
      row,
      bars: Array.from(row.querySelectorAll('rect'), (rect) => {
        const [from, length] = [rect.x.baseVal.value, rect.width.baseVal.value];
        return { rect, from, to: from + length, name: names[order[next++]] };
      }),
    }));
  };
  let here;
  const show = (row, bar) => {
    if (here?.bar === bar) return;
    here?.bar.rect.classList.remove('here');
    here = bar && { row, bar };
    if (!bar) { said.textContent = ''; return; }
    const kind = Array.from(bar.rect.classList, (name) => kinds.get(name)).filter(Boolean).join(', ') || kinds.get('');
    bar.rect.classList.add('here');
    const when = `${short(bar.to - bar.from)}, from ${short(bar.from)} to ${short(bar.to)}`;
    said.textContent = `${bar.name} · ${kind} · ${when} · ${row.row.dataset.name}`;
  };
  const nearest = (row, at) => {
    const away = (bar) => Math.max(bar.from - at, at - bar.to, 0);
    return row.bars.reduce((best, bar) => (best && away(best) <= away(bar) ? best : bar), undefined);
  };
  const follow = () => here?.bar.rect.closest('a')?.dispatchEvent(new MouseEvent('click', { bubbles: true }));
  const point = (event) => {
    const chart = event.target.closest('.rows');
    if (!chart) return;
    rows ??= read();
    const box = chart.getBoundingClientRect();
    const tenth = box.width / chart.viewBox.baseVal.width;
    const own = rows.filter(({ row }) => row.ownerSVGElement === chart);
    const row = own[Math.floor(((event.clientY - box.top) / box.height) * own.length)];
    const at = (event.clientX - box.left) / tenth;
    const bar = row && nearest(row, at);
    show(row, bar && Math.max(bar.from - at, at - bar.to) * tenth < 5 ? bar : undefined);
  };
  // A finger does not move before it taps.
  for (const name of ['pointermove', 'pointerdown']) scroll.addEventListener(name, point);
  scroll.addEventListener('click', ({ target }) => { if (target.closest('a,.rows')?.matches('.rows')) follow(); });
  scroll.setAttribute('role', 'application');
  scroll.addEventListener('keydown', (event) => {
    if (event.ctrlKey || event.altKey || event.metaKey) return;
    rows ??= read();
    const filled = rows.filter((row) => row.bars.length);
    if (!filled.length) return;
    const row = here?.row ?? filled[0];
    const at = row.bars.indexOf(here?.bar);
    const other = (step) => {
      const next = filled[filled.indexOf(row) + step] ?? row;
      return [next, here ? nearest(next, (here.bar.from + here.bar.to) / 2) : next.bars[0]];
    };
    const moves = {
      ArrowRight: () => [row, row.bars[Math.min(at + 1, row.bars.length - 1)]],
      ArrowLeft: () => [row, row.bars[Math.max(at - 1, 0)]],
      ArrowDown: () => other(here ? 1 : 0),
      ArrowUp: () => other(here ? -1 : 0),
      Home: () => [row, row.bars[0]],
      End: () => [row, row.bars.at(-1)],
      Escape: () => [],
    };
    if (event.key === 'Enter') { follow(); return; }
    if (!moves[event.key]) return;
    event.preventDefault();
    show(...moves[event.key]());
    here?.bar.rect.scrollIntoView({ block: 'nearest', inline: 'nearest' });
  });
}
