'use strict';
for (const filter of document.querySelectorAll('.filter')) {
  const input = filter.querySelector('input');
  const shown = filter.querySelector('output');
  const words = (row) => {
    const parts = row.querySelectorAll('[data-find]');
    const texts = parts.length ? Array.from(parts, (part) => part.textContent) : [row.textContent];
    texts.push(row.closest('[data-group]')?.dataset.group ?? '');
    return texts.join('\n').toLowerCase();
  };
  // The text of thousands of rows is read once, when it is needed.
  let rows;
  const apply = () => {
    rows ??= Array.from(document.querySelectorAll(filter.dataset.rows), (row) => [row, words(row)]);
    const wanted = input.value.toLowerCase().split(/\s+/).filter((word) => word && word !== '-');
    const fits = (text) =>
      wanted.every((word) => (word[0] === '-' ? !text.includes(word.slice(1)) : text.includes(word)));
    let left = 0;
    const groups = new Map();
    for (const [row, text] of rows) {
      row.hidden = !fits(text);
      left += row.hidden ? 0 : 1;
      const group = row.parentElement.closest('[data-group]');
      if (group) groups.set(group, groups.get(group) || !row.hidden);
    }
    for (const [group, isShown] of groups) group.hidden = !isShown;
    // Whoever has narrowed it down so far wants to read it, for example after a click in the grid.
    const few = wanted.length && left <= 10 ? rows.filter(([row]) => !row.hidden) : [];
    for (const [row] of few) row.closest('details')?.setAttribute('open', '');
    shown.textContent = wanted.length ? `${left} of ${rows.length}` : '';
  };
  const remember = () => {
    const address = new URL(location.href);
    if (input.value) address.searchParams.set(input.id, input.value);
    else address.searchParams.delete(input.id);
    // Some browsers refuse this for files.
    try { history.replaceState(null, '', address); } catch { /* the filter works without it */ }
  };
  input.addEventListener('input', () => { apply(); remember(); });
  input.value = new URL(location.href).searchParams.get(input.id) ?? '';
  if (input.value) apply();
  filter.hidden = document.querySelectorAll(filter.dataset.rows).length < 2;
  // A link to a row opens it. If it is hidden, all rows are shown again.
  const reveal = () => {
    const target = document.getElementById(location.hash.slice(1));
    if (target?.matches('details')) target.open = true;
    if (input.value && target?.closest('[hidden]')) {
      input.value = '';
      apply();
      remember();
      target.scrollIntoView();
    }
  };
  window.addEventListener('hashchange', reveal);
  reveal();
}
