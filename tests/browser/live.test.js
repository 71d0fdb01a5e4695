// The pages of `run --web` and `web` while a run goes on.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import test from 'node:test';
import { HANDS, browse, examine, relay, scratch, sees, tabTo } from './support.js';

const [FAILURES, RUNNING] = ['[data-part=failures]', '[data-part=running]'];
const link = (page, name) => page.getByRole('link', { name, exact: true }).first();
const firstRun = (page) => page.locator('[data-part=open] a');

test('a run is followed to its end, through a reload and a dropped connection', async (t) => {
  const [here, page] = [scratch(t), await browse(t)];
  const run = here.start('run -f run.yaml --web');
  const way = await relay(t, await run.address());
  await page.goto(way.address);
  await firstRun(page).waitFor();
  await examine(page, 'runs');
  await firstRun(page).click();
  for (const gate of [1, 2, 3]) await sees(page, RUNNING, `gate ${gate} <script>`);
  await sees(page, `${RUNNING} td`, /[2-9]s$/);

  here.fail(1);
  await sees(page, FAILURES, 'message 1 <script>');
  await page.reload();
  await sees(page, '#connection', 'Live');
  await examine(page, 'live');

  await tabTo(page, link(page, 'Its log'));
  way.cut();
  await sees(page, '#connection', 'connection is lost');
  here.fail(2);
  const other = await browse(t);
  await other.goto(page.url().replace(way.address, await run.address()));
  await sees(other, FAILURES, 'message 2');
  assert.equal(await page.locator(`${FAILURES} article`).count(), 1);
  way.leadTo(await run.address());
  await sees(page, FAILURES, 'message 2');
  assert.equal(await page.locator(`${FAILURES} article`).count(), 2);
  assert.match(await page.evaluate(() => document.activeElement.closest('article').textContent), /gate 1/);

  here.fail(3);
  assert.equal(await run.status, 1);
  await sees(page, '#connection', /index\.html.*multibeam web/);
  await sees(page, '.verdict', 'failed');
  await sees(page, FAILURES, 'message 3');
  assert.equal(await link(page, 'Cancel the run…').count(), 0);
  await examine(page, 'ended');
});

for (const [hand, use] of Object.entries(HANDS)) {
  test(`logs are read and a run is cancelled by ${hand}`, async (t) => {
    const [here, page] = [scratch(t), await browse(t)];
    const follow = (element) => Promise.all([page.waitForEvent('load'), use(page, element)]);
    await page.goto(await here.start('web').address());
    await sees(page, '#connection', 'Live');
    const run = here.start('run -f run.yaml');
    await follow(firstRun(page));
    await sees(page, RUNNING, 'gate 1');

    await follow(link(page, 'Log'));
    here.fail(1);
    await sees(page, 'pre', /left out[^]*last line/);
    await use(page, page.locator('#pause'));
    await sees(page, '#connection', 'Paused');
    if (hand === 'pointer') await examine(page, 'log');
    here.fail(2);
    const other = await browse(t);
    await other.goto(page.url());
    await sees(other, 'pre', 'message 2');
    await other.close();
    assert.doesNotMatch(await page.locator('main').textContent(), /message 2/);
    await use(page, page.locator('#pause'));
    await sees(page, 'pre', 'message 2');
    await page.getByRole('searchbox').fill('GATES failed -parcel');
    await follow(page.getByRole('button', { name: 'Search' }));
    await sees(page, '#connection', 'Live');
    assert.equal(await page.locator('article').count(), 2);

    await follow(link(page, 'Back to the run'));
    await sees(page, FAILURES, 'message 2');
    await follow(link(page, 'Its log'));
    await sees(page, 'pre', 'message 1');
    await follow(link(page, 'Back to the run'));
    await follow(link(page, 'Causes and timeline'));
    await sees(page, 'main', 'gate 1');
    await follow(link(page, 'This run'));

    await follow(link(page, 'Cancel the run…'));
    if (hand === 'pointer') await examine(page, 'cancel');
    await follow(link(page, 'No, go back'));
    await sees(page, '.verdict', 'Running');
    await follow(link(page, 'Cancel the run…'));
    await follow(page.getByRole('button', { name: 'Cancel this run' }));
    await sees(page, '.verdict', 'incomplete');
    assert.equal(await run.status, 2);
    const summary = JSON.parse(fs.readFileSync(here.at('results', here.runs()[0], 'run.json')));
    assert.equal(summary.cancelledBy, 'somebody in a browser');
    await follow(link(page, 'Log'));
    await sees(page, 'pre', 'message 1');
    if (hand === 'pointer') {
      await page.setViewportSize({ width: 360, height: 900 });
      await follow(link(page, 'Runs'));
      await sees(page, '.runs .badge', 'incomplete (cancelled)');
      assert.ok(await page.locator('.runs .scroll').evaluate((list) => list.scrollWidth <= list.clientWidth), 'the list is cut off');
      assert.ok((await page.locator('.runs tbody tr').boundingBox()).height < 130, 'a row is too tall');
      await examine(page, 'earlier-runs');
    }
    assert.deepEqual(page.mistakes, []);
  });
}

test('an open page finds a run again that was killed and resumed', async (t) => {
  const [here, page] = [scratch(t), await browse(t)];
  const token = { MULTIBEAM_WEB_TOKEN: 'the-same-after-a-restart' };
  const first = here.start('run -f run.yaml --web', token);
  const way = await relay(t, await first.address());
  // The printed address has the variable's name in place of the token.
  await page.goto(way.address.replace('$MULTIBEAM_WEB_TOKEN', token.MULTIBEAM_WEB_TOKEN));
  await firstRun(page).click();
  await sees(page, RUNNING, 'gate 1');
  first.child.kill('SIGKILL');
  await sees(page, '#connection', 'connection is lost');
  await first.status;
  way.leadTo(await here.start('run --resume --web', token).address());
  here.fail(1);
  await sees(page, FAILURES, 'message 1');

  const plain = await browse(t, { javaScriptEnabled: false });
  await plain.goto(page.url());
  await sees(plain, FAILURES, 'message 1');
});

test('a run on services is followed, searched, and cancelled through `web --endpoint`', async (t) => {
  const [here, page] = [scratch(t), await browse(t, { permissions: ['clipboard-read'] })];
  const follow = (element) => Promise.all([page.waitForEvent('load'), element.click()]);
  const search = async (words) => {
    await page.getByRole('searchbox').fill(words);
    await follow(page.getByRole('button', { name: 'Search' }));
    await sees(page, '#connection', 'Live');
  };
  const aggregator = `http://${await here.serve('aggregator', '--plaintext').listening}`;
  const coordinator = `http://${await here.serve('coordinator', `--plaintext --aggregator ${aggregator}`).listening}`;
  here.start(`worker --plaintext --cluster east --processes 9 --data worker --coordinator ${coordinator} --aggregator ${aggregator}`);
  const address = await here.start(`web --plaintext --endpoint ${coordinator}`).address();
  await page.goto(address);
  await here.run(`run -f run.yaml --detach --plaintext --endpoint ${coordinator}`);
  await follow(firstRun(page));
  for (const gate of [1, 2, 3]) await sees(page, RUNNING, `gate ${gate}`);

  await follow(link(page, 'Log'));
  await search('1 GATES -passed');
  await sees(page, 'article.running', 'gate 1');
  assert.equal(await page.locator('article').count(), 1);
  await examine(page, 'running-log');
  await page.getByRole('button', { name: 'Copy' }).click();
  const copied = await page.evaluate(() => navigator.clipboard.readText());
  assert.match(copied, /^multibeam logs .*gate 1.* --endpoint /);
  assert.equal(copied, await page.locator('pre').textContent());
  const plain = await browse(t, { javaScriptEnabled: false });
  await plain.goto(page.url());
  assert.deepEqual([await plain.locator('pre').isVisible(), await plain.locator('.copy').isVisible()], [true, false]);
  here.fail(1);
  await sees(page, 'article.failed', 'message 1');

  await follow(link(page, 'Back to the run'));
  await follow(link(page, 'Causes and timeline'));
  await sees(page, 'main', 'message 1');
  await follow(link(page, 'This run'));
  await follow(link(page, 'Cancel the run…'));
  await follow(page.getByRole('button', { name: 'Cancel this run' }));
  await sees(page, '.verdict', 'incomplete');
  await follow(link(page, 'Log'));
  await search('failed GATE');
  await sees(page, 'pre', 'message 1');
  await search('parcel');
  await sees(page, 'main', 'no match');

  await page.goto(`${address}runs/nope`);
  await examine(page, 'error');
  await follow(link(page, 'Runs'));
  await sees(page, '[data-part=earlier]', 'incomplete');
});

test('what is expanded stays open, a cancel shows its outcome, and the ended page has the names', async (t) => {
  const [here, page] = [scratch(t), await browse(t)];
  const doors = Array.from({ length: 14 }, (_, number) => [`door ${number}`, 'say=no route']);
  here.generate([...doors, ['a late door', 'pause+say=no route'], ['another', 'pause+say=locked'], ['waits', 'hang']]);
  const run = here.start('run -f run.yaml --web');
  await page.goto(await run.address());
  await firstRun(page).click();
  await sees(page, FAILURES, '14 specs failed');
  await page.getByText('4 more').click();
  here.unpause();
  await sees(page, FAILURES, '16 specs failed');
  await sees(page, `${FAILURES} details[open] summary`, '5 more');

  await link(page, 'Cancel the run…').click();
  await page.getByRole('button', { name: 'Cancel this run' }).click();
  await run.status;
  await sees(page, '.verdict', 'cancelled');
  for (const name of ['a late door', 'door 1']) await sees(page, `${FAILURES} li`, name);
  assert.equal(await page.locator(`${RUNNING} tr`).count(), 0);
});

test('the search of the log finds the spec whose link has led there', async (t) => {
  const [here, page] = [scratch(t), await browse(t)];
  here.generate([['proxy with --port 0', 'say=no port'], ['get -o wide', 'say=too narrow'], ['get', 'pass']]);
  await here.run('run -f run.yaml', 1);
  const address = await here.start('web').address();
  for (const message of ['no port', 'too narrow']) {
    await page.goto(`${address}runs/${here.runs()[0]}`);
    await page.locator(`${FAILURES} article`).filter({ hasText: message }).getByRole('link', { name: 'Its log' }).click();
    await sees(page, 'pre', message);
    await Promise.all([page.waitForURL(/find=/), page.getByRole('button', { name: 'Search' }).click()]);
    await sees(page, 'pre', message);
    assert.equal(await page.locator('article').count(), 1);
  }
});
