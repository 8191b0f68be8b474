/** Debian's Swift on loopback, with one replica, v1 auth and its S3 API. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir, userInfo } from 'node:os';
import { join } from 'node:path';
import { takePorts } from '../ports.ts';
import { lacking } from '../skip.ts';
import { until } from '../until.ts';
import { shell } from './forms.ts';

export const swiftMissing = () =>
  lacking('memcached', 'swift', 'swift-account', 'swift-container', 'swift-object', 'swift-proxy');

const filters = {
  catch_errors: '',
  cache: 'memcache',
  listing_formats: '',
  bulk: '',
  s3api: '',
  tempauth: '',
  copy: '',
  slo: '',
};

export const startSwift = async () => {
  const folder = await mkdtemp(join(tmpdir(), 'shoal-swift-'));
  await mkdir(join(folder, 'd1'));
  const first = await takePorts(5);
  const ports = {
    proxy: first,
    account: first + 1,
    container: first + 2,
    object: first + 3,
    cache: first + 4,
  };
  const { username } = userInfo();
  const children = [
    spawn('memcached', ['-u', username, '-l', '127.0.0.1', '-p', String(ports.cache)], { stdio: 'ignore' }),
  ];

  for (const kind of ['account', 'container', 'object', 'proxy']) {
    const ring = `swift-ring-builder ${kind}.builder`;
    if (kind !== 'proxy')
      await shell(
        folder,
        `${ring} create 2 1 1 && ${ring} add r1z1-127.0.0.1:${ports[kind]}/d1 1 && ${ring} rebalance`,
      );
    const used = kind === 'proxy' ? Object.entries(filters) : [];
    const settings = {
      ...{ bind_ip: '127.0.0.1', bind_port: ports[kind], workers: 0, user: username, swift_dir: folder },
      ...{ devices: folder, mount_check: false, fallocate_reserve: 0, node_timeout: 120, conn_timeout: 120 },
      ...{
        account_autocreate: true,
        memcache_servers: `127.0.0.1:${ports.cache}`,
        io_timeout: 120,
        connect_timeout: 120,
      },
      user_test_tester: 'testing .admin',
    };
    const lines = [
      '[DEFAULT]',
      ...Object.entries(settings).map(([name, value]) => `${name} = ${value}`),
      `[pipeline:main]\npipeline = ${used.map(([name]) => name).join(' ')} ${kind}-server`,
      `[app:${kind}-server]\nuse = egg:swift#${kind}`,
      ...used.map(([name, egg]) => `[filter:${name}]\nuse = egg:swift#${egg || name}`),
    ];
    await writeFile(join(folder, `${kind}.conf`), lines.join('\n'));
    children.push(
      spawn(`swift-${kind}-server`, [join(folder, `${kind}.conf`)], {
        stdio: ['ignore', 'ignore', 'inherit'],
      }),
    );
  }

  for (const port of [ports.account, ports.container, ports.object, ports.proxy])
    await until('Swift listens', () => fetch(`http://127.0.0.1:${port}/`).catch(() => false));
  return {
    url: `http://127.0.0.1:${ports.proxy}`,
    account: { user: 'test:tester', secret: 'testing' },
    async stop() {
      await Promise.all(children.map((child) => child.kill('SIGKILL') && once(child, 'exit')));
      await rm(folder, { recursive: true });
    },
  };
};
