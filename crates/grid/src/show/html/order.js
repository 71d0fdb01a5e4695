'use strict';
const order = document.getElementById('order');
const tables = Array.from(document.querySelectorAll('.tests table'), (table) => ({
  table,
  rows: Array.from(table.querySelectorAll('.test')),
}));
const numbers = ['failures', 'flakes', 'seconds'];
const groups = ['sig', 'message'];
const heading = (text, width) => {
  const row = document.createElement('tr');
  row.className = 'part';
  const cell = row.appendChild(document.createElement('th'));
  cell.colSpan = width;
  cell.scope = 'rowgroup';
  cell.textContent = text;
  return row;
};
const arrange = () => {
  const key = order.value;
  const value = (row) => (key === 'name' ? row.cells[0].textContent : row.dataset[key] ?? '');
  for (const { table, rows } of tables) {
    let [body, ...parts] = table.tBodies;
    parts.forEach((part) => part.remove());
    const sorted = rows.slice();
    if (numbers.includes(key)) sorted.sort((a, b) => value(b) - value(a));
    else if (key) sorted.sort((a, b) => value(a).localeCompare(value(b)));
    let last;
    for (const row of sorted) {
      if (groups.includes(key) && value(row) !== last) {
        last = value(row);
        body = table.createTBody();
        body.append(heading(last || 'none', table.tHead.rows[0].cells.length));
      }
      body.append(row);
    }
  }
};
const remember = () => {
  const address = new URL(location.href);
  if (order.value) address.searchParams.set('order', order.value);
  else address.searchParams.delete('order');
  // Some browsers refuse this for files.
  try { history.replaceState(history.state, '', address); } catch { /* the order works without it */ }
};
order.parentElement.hidden = false;
order.value = new URL(location.href).searchParams.get('order') ?? '';
if (order.selectedIndex < 0) order.value = '';
if (order.value) arrange();
order.addEventListener('change', () => { arrange(); remember(); });
