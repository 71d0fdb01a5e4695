// The pages that are written to files.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import test from 'node:test';
import { fileURLToPath } from 'node:url';
import { HANDS, browse, examine, scratch, sees, tabTo, waitFor } from './support.js';

const isOnScreen = (element) => waitFor(`${element} on the screen`, () => element.evaluate((it) => {
  const { top, bottom } = it.getBoundingClientRect();
  return bottom > 0 && top < window.innerHeight;
}));

test('pages in files', async (t) => {
  const [here, page] = [scratch(t), await browse(t, { hasTouch: true })];
  here.fail(1, 2, 3);
  await here.run('run -f run.yaml', 1);
  await here.run('run -f run.yaml', 1);
  await here.run('grid --html grid.html');
  await here.run('plan -f run.yaml --html plan.html');
  await here.run(`compare ${here.runs().join(' ')} --html compare.html`);
  fs.writeFileSync(here.at('audit.log'), `${JSON.stringify({
    kind: 'Event',
    apiVersion: 'audit.k8s.io/v1',
    auditID: 'a',
    stage: 'ResponseComplete',
    verb: 'list',
    requestURI: '/api/v1/nodes',
    userAgent: 'e2e.test/v1.36.2 (linux/amd64) kubernetes/0 -- <img src=x> \u202e [Conformance]',
  })}\n`);
  await here.run('coverage add audit.log');
  await here.run('coverage html coverage.html');
  fs.copyFileSync(here.at('results', here.runs()[1], 'index.html'), here.at('report.html'));
  const open = (name) => page.goto(`file://${here.at(name)}.html`);

  for (const name of ['report', 'grid', 'plan', 'compare', 'coverage']) {
    await t.test(`${name} fits, is accessible, and its sections can be reached`, async () => {
      await open(name);
      await examine(page, name);
      await HANDS.keyboard(page, page.locator('.skip'));
      await page.locator('main:focus').waitFor();
    });
  }

  for (const name of ['report', 'plan']) {
    await t.test(`the timeline of the ${name} names its specs`, async () => {
      await open(name);
      await tabTo(page, page.locator('.timeline .scroll').first());
      await page.keyboard.press('End');
      await sees(page, '.timeline output', /from .* to /);
      await open(name);
      await page.locator('.timeline .rows .bars rect').first().hover({ force: true });
      await sees(page, '.timeline output', /from .* to /);
      await page.mouse.move(0, 0);
      await open(name);
      await page.locator('.timeline .rows .bars > rect').last().tap({ force: true });
      await sees(page, '.timeline output', /from .* to /);
    });
  }

  await t.test('a filter finds words of a whole card, in any order and case', async () => {
    await open('report');
    const heading = await page.locator('[data-group] h3').first().textContent();
    const all = await page.locator('.failure').count();
    for (const [words, result] of [[heading, / of /], ['MESSAGE gates', `${all} of ${all}`], ['gates -message', 'no match']]) {
      await page.getByRole('searchbox').fill(words);
      await sees(page, '.filter output', result);
    }
    assert.equal(await page.locator('[data-group]:visible').count(), 0);
  });

  await t.test('a link opens what is around its target, also on a page without a filter', async () => {
    await open('report');
    const id = await page.locator('details.failure').last().getAttribute('id');
    const filtered = `file://${here.at('report.html')}?find=parcel#${id}`;
    const text = fs.readFileSync(here.at('plan.html'), 'utf8');
    fs.writeFileSync(here.at('nested.html'), text.replace('</main>', `${'<br>'.repeat(99)}<details><details id="deep"><p>text</p></details></details></main>`));
    for (const address of [filtered, `file://${here.at('nested.html')}#deep`]) {
      await page.goto(address);
      await page.locator(':target > :last-child').waitFor();
      await isOnScreen(page.locator(':target'));
    }
  });

  await t.test('the map of coverage leads to a row, and back', async () => {
    await open('coverage');
    const operation = page.locator('.map a').nth(300);
    const row = page.locator(await operation.getAttribute('href'));
    await operation.focus();
    for (const leave of [() => page.goBack(), () => page.keyboard.press('Escape'), () => page.goBack()]) {
      await page.keyboard.press('Enter');
      await isOnScreen(row.and(page.locator(':focus')));
      await leave();
      await isOnScreen(operation.and(page.locator(':focus-visible')));
    }
    // The second time, the address does not change.
    for (let time = 0; time < 2; time += 1) {
      await page.getByRole('searchbox').fill('parcel');
      await row.waitFor({ state: 'hidden' });
      await operation.dispatchEvent('click');
      await isOnScreen(row);
    }
    assert.deepEqual(page.mistakes, []);
  });

  await t.test('coverage: Escape returns to the map after a search, and "untested" finds only what needs a test', async () => {
    await open('coverage');
    const operation = page.locator('.map a').nth(300);
    await page.getByRole('searchbox').fill('parcel');
    await operation.focus();
    await page.keyboard.press('Enter');
    await isOnScreen(page.locator(await operation.getAttribute('href')).and(page.locator(':focus')));
    await page.keyboard.press('Escape');
    await isOnScreen(operation.and(page.locator(':focus-visible')));
    await page.getByRole('searchbox').fill('untested');
    const rows = page.locator('#operations-table tbody tr:visible');
    assert.ok(await rows.count() > 0);
    assert.equal(await rows.filter({ hasText: /needs no test|not required/ }).count(), 0);
  });

  for (const name of ['grid', 'compare', 'coverage']) {
    await t.test(`Back restores the search of the ${name}`, async () => {
      await open(name);
      const rows = await page.locator('.filter').first().getAttribute('data-rows');
      const [box, shown] = [page.getByRole('searchbox').first(), page.locator(rows).filter({ visible: true })];
      await box.fill('parcel');
      const few = await shown.count();
      await page.locator('.skip').dispatchEvent('click');
      await page.waitForURL(/#/);
      await box.fill('');
      assert.ok(await shown.count() > few);
      await page.goBack();
      await waitFor('the search', async () => await box.inputValue() === 'parcel');
      assert.equal(await shown.count(), few);
    });
  }

  await t.test('a search that hides the target of the last link outlasts a reload and a link to another tab', async () => {
    await open('coverage');
    const operation = page.locator('.map a').nth(300);
    const row = page.locator(await operation.getAttribute('href'));
    await operation.dispatchEvent('click');
    await isOnScreen(row);
    await page.getByRole('searchbox').fill('parcel');
    await page.reload();
    await operation.evaluate((link) => link.addEventListener('click', (event) => event.preventDefault()));
    await operation.dispatchEvent('click', { ctrlKey: true });
    await page.evaluate(() => new Promise((resolve) => { setTimeout(resolve); }));
    assert.equal(await page.getByRole('searchbox').inputValue(), 'parcel');
    assert.ok(await row.isHidden());
  });

  await t.test('the filter and the order of the grid are in its address', async () => {
    await open('grid');
    await tabTo(page, page.getByRole('searchbox').first());
    await page.keyboard.type('gate');
    await page.locator('#order').selectOption('sig');
    await page.reload();
    assert.equal(await page.locator('tr.test:visible').count(), 3);
    await sees(page, 'tr.part', 'quirks');
  });

  await t.test('a phone shows the newest results, in the colour of their state', async () => {
    await page.setViewportSize({ width: 360, height: 900 });
    await open('grid');
    const cell = page.locator('tr.test td.failed').first();
    const { x, width } = await cell.boundingBox();
    assert.ok(x + width < 360, `the first result ends at ${x + width}`);
    const colour = (element) => element.evaluate((it) => getComputedStyle(it).color);
    assert.equal(await colour(cell.locator('a i')), await colour(cell));
    await page.setViewportSize({ width: 1280, height: 900 });
  });

  for (const [hand, use] of Object.entries(HANDS)) {
    await t.test(`a cell of the grid leads to its failure by ${hand}`, async () => {
      await open('grid');
      await use(page, page.locator('tr.test').filter({ hasText: 'gate 2' }).locator('td.failed a').first());
      await page.waitForURL(/index\.html/);
      await sees(page, 'pre', 'message 2 <script>');
      assert.deepEqual(page.mistakes, []);
    });
  }
});

test('a pasted name finds its spec, and no other', async (t) => {
  const [here, page] = [scratch(t), await browse(t)];
  const names = ['proxy with --port 0', 'proxy with --unix-socket=/path', 'get -o wide'];
  here.generate(names.map((name, at) => [name, `say=message ${'!'.repeat(at)}`]));
  await here.run('run -f run.yaml', 1);
  await here.run('grid --html grid.html');
  for (const [file, rows] of [[here.at('results', here.runs()[0], 'index.html'), '.failure'], [here.at('grid.html'), 'tr.test']]) {
    await page.goto(`file://${file}`);
    for (const name of names) {
      await page.getByRole('searchbox').first().fill(name);
      await sees(page, rows, name);
      assert.equal(await page.locator(`${rows}:visible`).count(), 1, `${name} in ${file}`);
    }
  }
});

test('a report with evidence from a real cluster', async (t) => {
  const [here, page] = [scratch(t), await browse(t)];
  const archive = fileURLToPath(new URL('../compatibility/stored/0.3.0/real-cluster.tar.zst', import.meta.url));
  fs.copyFileSync(archive, here.at('run.tar.zst'));
  await here.run('report run.tar.zst -o report.html');
  await page.goto(`file://${here.at('report.html')}`);
  await sees(page, '.failure', 'HostPort validates');
  await sees(page, '.failure', 'e2e-host-exec');
  await examine(page, 'evidence');
});
