/** /metrics of real agents, judged by Prometheus's own promtool. */

import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import test from 'ava';
import { parse } from 'yaml';
import dashboard from '../../../cli/packaging/prometheus/shoal-dashboard.json' with { type: 'json' };
import { lacking, skipIf } from '../../skip.ts';
import { until } from '../../until.ts';
import { cloud, storageUrl, token, victim } from './cluster.ts';

const rulesFile = 'cli/packaging/prometheus/shoal-alerts.yml';
const secret = 'a-secret-for-prometheus';
const { apiUrl, s3Url } = victim;
const admin = { 'x-auth-token': token };

const statusOf = async (headers) => (await fetch(`${apiUrl}/metrics`, { headers })).status;
const bearer = (text) => ({ authorization: `Bearer ${text}` });
const scrape = async () => (await fetch(`${apiUrl}/metrics`, { headers: bearer(secret) })).text();
const sample = (text, series) => Number(text.split(`\n${series} `)[1]?.split('\n')[0]);
const namesIn = (text) => [...text.matchAll(/^# TYPE (\S+)/gm)].map(([, name]) => name);

/** They count requests, so they must run first. */
export const metricsTests = () => {
  test.serial('metrics: only an admin token or the scrape secret opens them', async (t) => {
    t.deepEqual(await Promise.all([{}, bearer(secret), bearer('')].map(statusOf)), [401, 401, 401]);
    t.deepEqual(await Promise.all([admin, bearer(token)].map(statusOf)), [200, 200]);
    const unscoped = await fetch(`${apiUrl}/identity/v3/auth/tokens`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({
        auth: { identity: { methods: ['token'], token: { id: token } }, scope: 'unscoped' },
      }),
    });
    t.is(await statusOf(bearer(unscoped.headers.get('x-subject-token'))), 403);
    await cloud.shoalOk('config', 'set', 'metricsSecret', secret);
    t.deepEqual(await Promise.all([bearer(secret), bearer(`${secret}x`)].map(statusOf)), [200, 401]);
  });

  test.serial('metrics: requests are counted, and nothing that a client chose becomes a label', async (t) => {
    await fetch(`${storageUrl}/chosen`, { method: 'PUT', headers: admin });
    await fetch(`${s3Url}/chosen`);
    await fetch(`${apiUrl}/chosen`, { method: 'PROPFIND' });
    const text = await scrape();
    t.is(sample(text, 'shoal_http_requests_total{api="object",method="PUT",status="201"}'), 1);
    t.is(sample(text, 'shoal_http_request_duration_seconds_count{api="s3",method="GET"}'), 1);
    t.is(sample(text, 'shoal_http_requests_total{api="other",method="other",status="405"}'), 1);
    t.false(text.includes('chosen'));
    await until(
      'no host is suspected',
      { catches: true },
      async () => sample(await scrape(), 'shoal_hosts{state="alive"}') === 3,
    );
    t.is(sample(text, 'shoal_ready'), 1);
    t.regex(text, /^shoal_disk_free_bytes\{directory=".*chunks"\} [1-9]/m);
    t.notRegex(text, /^(?!#|shoal_|$)| nan$/im);
  });

  test.serial('metrics: alerts and the dashboard use only metrics that an agent serves', async (t) => {
    const names = namesIn(await scrape());
    const [{ rules }] = parse(readFileSync(rulesFile, 'utf8')).groups;
    const queries = dashboard.panels.flatMap(({ targets }) => targets);
    for (const used of [...rules, ...queries].flatMap(({ expr }) => expr.match(/shoal_\w+/g) ?? []))
      t.true(names.includes(used.replace(/_bucket$/, '')), used);
  });

  skipIf(test.serial, lacking('prometheus'))(
    'metrics: promtool accepts them and the alert rules, and every alert can fire',
    async (t) => {
      const input = await scrape();
      for (const args of [
        ['check', 'metrics'],
        ['check', 'rules', rulesFile],
        ['test', 'rules', 'test/cluster/alerts.yml'],
      ]) {
        const { status, stderr } = spawnSync('promtool', args, { input, encoding: 'utf8' });
        t.is(status, 0, stderr);
      }
    },
  );
};

/** It leaves two hosts dead, so it must run last. */
export const lostQuorumTest = () =>
  test.serial('metrics: a host without a quorum still serves them, and reports the loss', async (t) => {
    const failures = async () => sample(await scrape(), 'shoal_quorum_failures_total');
    const before = await failures();
    for (const name of ['shoal-2', 'shoal-3']) await cloud.shoalOk('dev', 'kill', name);
    await until('a request fails for lack of a quorum', { catches: true }, async () => {
      await fetch(`${storageUrl}/chosen/object`, { method: 'PUT', headers: admin, body: 'x' });
      return (await failures()) > before;
    });
    await until(
      'the hosts are seen dead',
      { catches: true },
      async () => sample(await scrape(), 'shoal_hosts{state="dead"}') === 2,
    );
    const text = await scrape();
    t.is(sample(text, 'shoal_ready'), 0);
    t.true(sample(text, 'shoal_partitions_without_quorum') > 0);
  });
