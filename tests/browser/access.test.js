// Who gets which pages.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import fs from 'node:fs';
import http2 from 'node:http2';
import { text } from 'node:stream/consumers';
import test from 'node:test';
import { scratch, waitFor } from './support.js';

test('without certificates, pages need a token and stay on this host', async (t) => {
  const here = scratch(t);
  assert.match(await here.run('run -f run.yaml --web 0.0.0.0:0', 3), /not a loopback address/);
  assert.match(await here.run('run -f run.yaml --web --detach', 3), /`multibeam web`/);
  here.fail(1, 2, 3);
  await here.run('run -f run.yaml', 1);
  assert.equal(here.runs().length, 1);
  const [run, web] = [here.runs()[0], here.start('web')];
  const address = await web.address();
  const status = async (path) => (await fetch(new URL(path, address), { method: 'HEAD' })).status;
  for (const path of ['', 'grid', 'badge.svg', `runs/${run}`, `runs/${run}/log`, `runs/${run}/report`, `runs/${run}/files/0/e2e.log`]) {
    assert.deepEqual([await status(path), await status(`/${path}`), await status(`/wrong/${path}`)], [200, 403, 403], path);
  }
  for (const path of ['runs/none', `runs/..%2Fresults%2F${run}`, `runs/${run}/files/0/..%2Frun.json`, `runs/${run}/files/1/e2e.log`, 'grid?failures=0', 'grid?target=none']) {
    assert.equal(await status(path), 404, path);
  }
  const hasMenu = async (path, method) => (await (await fetch(new URL(path, address), { method })).text()).includes(`href="${new URL(address).pathname}"`);
  for (const [path, method] of [['runs/none'], ['nowhere'], [`runs/${run}/files/x/e2e.log`], ['grid', 'POST']]) assert.ok(await hasMenu(path, method), path);
  assert.ok(!await hasMenu('/wrong/'), 'a refusal gives the token away');
  const log = await fetch(`${address}runs/${run}/files/0/e2e.log`);
  assert.match(log.headers.get('content-type'), /^text\/plain/);
  assert.ok(await log.text() === fs.readFileSync(here.at('results', run, 'quirks', 'e2e.log'), 'utf8'));
  assert.match(await here.run(`web --listen ${new URL(address).host}`, 4), /cannot listen/);
  web.child.kill('SIGINT');
  assert.equal(await web.status, 0);
});

test('a coordinator that other hosts can reach serves only users with certificates', async (t) => {
  const here = scratch(t);
  await here.run('pki ca');
  for (const role of ['aggregator', 'coordinator', 'worker', 'user']) await here.run(`pki issue ${role} --name east`);
  const as = (role) => `--ca pki/ca.pem --cert pki/${role}-east.pem --key pki/${role}-east.key`;
  const aggregator = `https://${await here.serve('aggregator', as('aggregator')).listening}`;
  const program = here.serve('coordinator', as('coordinator'), `--aggregator ${aggregator} --web 0.0.0.0:0`);
  const coordinator = `https://${await program.listening}`;
  const { port } = new URL(await program.address());
  here.start(`worker --cluster east --processes 9 --data worker --coordinator ${coordinator} --aggregator ${aggregator} ${as('worker')}`);
  const user = `--endpoint ${coordinator} ${as('user')}`;
  const [run] = (await here.run(`run -f run.yaml --detach ${user}`)).match(/^\d{8}-\S+$/m);

  const ask = async (role, path, headers) => {
    const read = (name) => fs.readFileSync(here.at('pki', name));
    const own = role && { cert: read(`${role}-east.pem`), key: read(`${role}-east.key`) };
    const session = http2.connect(`https://127.0.0.1:${port}`, { ca: read('ca.pem'), ...own }).on('error', () => {});
    try {
      const request = session.request({ ':path': path, ...headers }).end();
      const [head] = await Promise.race([once(request, 'response'), once(request, 'close')]);
      return { status: head[':status'], body: await text(request) };
    } finally {
      session.destroy();
    }
  };
  await assert.rejects(ask(undefined, '/'));
  assert.equal((await ask('worker', '/')).status, 403);
  assert.ok((await ask('user', '/')).body.includes(run));
  here.fail(1);
  for (const page of ['', '/log', '/report', '/files/0/e2e.log']) {
    await waitFor(`the failure in ${page}`, async () => (await ask('user', `/runs/${run}${page}`)).body.includes('message 1'));
  }
  const cancel = async (role, site) => (await ask(role, `/runs/${run}/cancel`, { ':method': 'POST', 'sec-fetch-site': site })).status;
  assert.deepEqual([await cancel('worker', 'same-origin'), await cancel('user', 'cross-site')], [403, 403]);
  assert.match((await ask('user', `/runs/${run}`)).body, /Running for/);
  assert.equal(await cancel('user', 'same-origin'), 303);
  await here.run(`attach ${run} ${user}`, 2);
  assert.match(await here.run(`results ${run} --json ${user}`), /"cancelledBy": "east"/);
  assert.ok((await ask('user', '/grid')).body.includes(`/runs/${run}/report#spec-`));

  // A user's own program shows the same without a certificate in the browser.
  const address = await here.start(`web ${user}`).address();
  assert.match(await (await fetch(`${address}runs/${run}`)).text(), /incomplete/);
  program.child.kill('SIGTERM');
  assert.equal(await program.status, 0);
  assert.equal((await fetch(`${address}runs/${run}`)).status, 503);
});
