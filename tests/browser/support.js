// The program in a directory of its own, and a browser that notices what a page must not do.
import assert from 'node:assert/strict';
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import net from 'node:net';
import os from 'node:os';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import axe from 'axe-core';
import { chromium } from 'playwright-core';

/** Only a test that fails waits for this long. */
const LIMIT = 120_000;
const suite = (name) => fileURLToPath(new URL(`../suites/bin/2.28.0/${name}.test`, import.meta.url));

export async function waitFor(what, found) {
  for (const end = Date.now() + LIMIT; Date.now() < end; await sleep(50)) {
    const value = await found();
    if (value) return value;
  }
  assert.fail(`timed out waiting for ${what}`);
}

/** A directory with a run file, whose specs "gate 1" to "gate 3" wait until they are let fail. */
export function scratch(t) {
  const directory = fs.mkdtempSync(path.join(os.tmpdir(), 'mb-browser-'));
  const at = (...names) => path.join(directory, ...names);
  const writeRunFile = (name, env) => fs.writeFileSync(at('run.yaml'), JSON.stringify({
    apiVersion: 'multibeam.dev/v1',
    kind: 'Run',
    certified: false,
    suite: { binary: suite(name), env },
    // With a process for each spec, none waits behind a gate.
    defaults: { processes: 9 },
    targets: [{ name: 'quirks', clusters: [{ name: 'east' }] }],
  }));
  writeRunFile('quirks', { QUIRK: 'gates', QUIRK_GATES: directory });
  const programs = [];
  t.after(async () => {
    for (const { child } of programs) child.kill('SIGKILL');
    await Promise.all(programs.map(({ status }) => status));
    fs.rmSync(directory, { recursive: true, maxRetries: 10 });
  });
  const start = (line, variables) => {
    const env = { PATH: process.env.PATH, XDG_CACHE_HOME: at('cache'), ...variables };
    const child = spawn(process.env.MULTIBEAM_BIN, line.split(' '), { cwd: directory, env, timeout: 3 * LIMIT, killSignal: 'SIGKILL' });
    const program = { child, output: '', status: once(child, 'close').then(([status]) => status) };
    for (const stream of [child.stdout, child.stderr]) stream.on('data', (text) => { program.output += text; });
    program.address = () => waitFor('the address of the pages', () => {
      assert.equal(child.exitCode, null, program.output);
      return program.output.match(/web UI: (\S+)\n/)?.[1];
    });
    programs.push(program);
    return program;
  };
  return {
    at,
    start,
    /** Starts a service on a free port. `listening` is its host and port. */
    serve(role, ...options) {
      const file = at(`${role}.address`);
      const program = start([`${role} --listen 127.0.0.1:0 --address-file ${role}.address`, ...options].join(' '));
      program.listening = waitFor(file, () => fs.existsSync(file) && fs.readFileSync(file, 'utf8').trim());
      return program;
    },
    async run(line, status = 0) {
      const program = start(line);
      assert.equal(await program.status, status, program.output);
      return program.output;
    },
    /** Replaces the suite with these specs, each a name and an action of the generated suite. */
    generate(specs) {
      const nodes = specs.map(([text, action], id) => ({ id: id + 1, kind: 'It', text, does: [action] }));
      fs.writeFileSync(at('suite.json'), JSON.stringify({ nodes }));
      writeRunFile('generated', { GENERATED_SUITE: at('suite.json'), GENERATED_STATE: at('suite') });
    },
    unpause() { fs.writeFileSync(at('suite', 'go-on'), ''); },
    fail(...gates) { for (const gate of gates) fs.writeFileSync(at(String(gate)), ''); },
    runs: () => fs.readdirSync(at('results')).filter((name) => /^\d/.test(name)).sort(),
  };
}

/** A page. Its `mistakes` are errors of scripts, what its policy has refused, and requests to other hosts. */
export async function browse(t, options) {
  const executablePath = execFileSync('sh', ['-c', 'command -v chromium']).toString().trim();
  const browser = await chromium.launch({ executablePath, args: ['--disable-gpu', '--disable-quic'] });
  t.after(() => browser.close());
  const page = await browser.newPage(options);
  page.setDefaultTimeout(LIMIT);
  page.mistakes = [];
  page.on('pageerror', (error) => page.mistakes.push(error.message));
  page.on('console', (message) => /Security Policy/.test(message.text()) && page.mistakes.push(message.text()));
  page.on('request', (request) => /^(file:|http:\/\/127\.0\.0\.1:)/.test(request.url()) || page.mistakes.push(request.url()));
  return page;
}

/** Waits until a part of the page shows a text. */
export const sees = (page, selector, hasText) => page.locator(selector).filter({ hasText, visible: true }).first().waitFor();

/** Presses Tab until an element has the focus. */
export async function tabTo(page, element) {
  for (let presses = 0; presses < 200; presses += 1) {
    if (await element.evaluate((it) => it === document.activeElement)) return;
    await page.keyboard.press('Tab');
  }
  assert.fail(`Tab does not reach ${element}`);
}

/** The two ways to use a link or button. */
export const HANDS = {
  pointer: (page, element) => element.click(),
  async keyboard(page, element) {
    await tabTo(page, element);
    await page.keyboard.press('Enter');
  },
};

/** Checks a page in all sizes and both themes: it fits, axe finds nothing, and the text of specs is only text. */
export async function examine(page, name) {
  await page.waitForLoadState();
  assert.deepEqual(page.mistakes, [], name);
  assert.equal(await page.locator('img, main script').count(), 0, name);
  assert.doesNotMatch(await page.locator('body').textContent(), /\u202e/, name);
  await page.evaluate(axe.source);
  for (const colorScheme of ['dark', 'light']) {
    for (const width of [360, 2560, 1280]) {
      const shown = `${name}-${width}-${colorScheme}`;
      await page.emulateMedia({ colorScheme });
      await page.setViewportSize({ width, height: 900 });
      if (process.env.SCREENSHOTS) {
        await page.screenshot({ path: path.join(process.env.SCREENSHOTS, `${shown}.png`), fullPage: true, caret: 'initial' });
      }
      assert.ok(await page.evaluate(() => document.documentElement.scrollWidth <= window.innerWidth), `${shown} is too wide`);
      if (width !== (colorScheme === 'dark' ? 360 : 1280)) continue;
      const { violations } = await page.evaluate(() => window.axe.run({ resultTypes: ['violations'] }));
      assert.deepEqual(violations.map(({ id, nodes }) => `${id}: ${nodes[0].html}`), [], shown);
    }
  }
}

/** A way to a server that can be cut, and led to another server. */
export async function relay(t, address) {
  let port = new URL(address).port;
  const open = new Set();
  const server = net.createServer((near) => {
    if (!port) { near.destroy(); return; }
    const far = net.connect(port, '127.0.0.1');
    for (const [from, to] of [[near, far], [far, near]]) {
      open.add(from);
      from.on('error', () => to.destroy()).pipe(to);
    }
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const cut = () => { port = undefined; for (const socket of open) socket.destroy(); };
  t.after(() => { cut(); server.close(); });
  return {
    address: address.replace(`:${port}/`, `:${server.address().port}/`),
    cut,
    leadTo(other) { port = new URL(other).port; },
  };
}
