'use strict';
{
  // The style sheet shows the copy buttons, also those that a live page adds later.
  document.documentElement.classList.add('scripted');
  const copy = (button) => {
    // `navigator.clipboard` does not exist on pages that are served without TLS.
    getSelection().selectAllChildren(button.closest('figure').querySelector('pre'));
    button.value = document.execCommand('copy') ? 'Copied' : 'Press Ctrl+C';
    setTimeout(() => { button.value = 'Copy'; }, 3000);
  };

  const spaced = (text) => ` ${text.trim().replace(/\s+/g, ' ').toLowerCase()}`;
  const groupOf = (row) => row.parentElement.closest('[data-group]');
  const textOf = (row) => {
    const group = groupOf(row);
    const texts = [...row.cells ?? [row], group?.querySelector('h3')].map((part) => part?.textContent);
    return spaced([...texts, group?.dataset.group].join(' '));
  };
  // The rule of `matches_search` in filter.rs.
  const matches = (query, words, text) => text.includes(query) ||
    words.every((word) => (/^-[^-]/.test(word) ? !text.includes(word.slice(1)) : text.includes(word)));
  const filters = Array.from(document.querySelectorAll('.filter'), (filter) => {
    const [input, output] = filter.querySelectorAll('input,output');
    const rows = Array.from(document.querySelectorAll(filter.dataset.rows));
    // The text of thousands of rows is read once, when it is needed.
    let texts;
    const apply = () => {
      texts ??= rows.map(textOf);
      const query = spaced(input.value);
      const words = query.split(' ').filter((word) => word && word !== '-');
      rows.forEach((row, at) => { row.hidden = !matches(query, words, texts[at]); });
      const shown = rows.filter((row) => !row.hidden);
      const shownGroups = new Set(shown.map(groupOf));
      for (const group of new Set(rows.map(groupOf))) if (group) group.hidden = !shownGroups.has(group);
      // Whoever has narrowed it down so far wants to read it.
      if (words.length && shown.length <= 10) for (const row of shown) row.closest('details')?.setAttribute('open', '');
      output.textContent = !words.length ? '' : shown.length ? `${shown.length} of ${rows.length}` : 'no match';
      const address = new URL(location.href);
      if (input.value) address.searchParams.set(input.id, input.value);
      else address.searchParams.delete(input.id);
      // Some browsers refuse this for files.
      try { history.replaceState(history.state, '', address); } catch { /* the filter works without it */ }
    };
    input.addEventListener('input', () => {
      apply();
      if (!history.state?.hasSearched) history.replaceState({ ...history.state, hasSearched: true }, '');
    });
    const restore = () => {
      const query = new URL(location.href).searchParams.get(input.id) ?? '';
      if (query === input.value) return;
      input.value = query;
      apply();
    };
    window.addEventListener('popstate', restore);
    input.value = '';
    restore();
    filter.hidden = rows.length < 2 && !input.value;
    return { input, apply };
  });

  // Shows what a link leads to. Where nothing is hidden, the browser scrolls, and Back keeps its position.
  const reveal = (hash) => {
    const target = document.getElementById(hash.slice(1));
    if (!target?.closest('[hidden],details:not([open])')) return;
    for (const { input, apply } of filters) if (target.closest('[hidden]')) { input.value = ''; apply(); }
    for (let closed; (closed = target.closest('details:not([open])'));) closed.open = true;
    target.scrollIntoView();
    target.focus({ preventScroll: true });
  };
  // Back and a reload return to the user's search, even if it hides the target of the link that came before it.
  const revealUnlessSearched = () => { if (!history.state?.hasSearched) reveal(location.hash); };
  window.addEventListener('hashchange', revealUnlessSearched);
  document.addEventListener('click', ({ target, ctrlKey, metaKey, shiftKey }) => {
    if (target.matches('.copy')) copy(target);
    // The link opens in another tab or window.
    if (ctrlKey || metaKey || shiftKey) return;
    const link = target.closest('a')?.getAttribute('href');
    // This waits for the browser, so that the entry that Back returns to keeps its search.
    if (link?.startsWith('#')) setTimeout(() => reveal(link));
  });
  revealUnlessSearched();
}
