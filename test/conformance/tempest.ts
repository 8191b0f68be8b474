/** Configures and runs Tempest. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, openSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { run } from '../e2e/cloud.ts';

/** The sections of tempest.conf, where Tempest's defaults do not fit. */
const settingsOf = (workspace, { config, external, image, images, flavors }, ssh) => ({
  DEFAULT: { log_dir: join(workspace, 'logs'), log_file: 'tempest.log' },
  oslo_concurrency: { lock_path: join(workspace, 'tempest_lock') },
  auth: {
    admin_username: config['auth.username'],
    admin_password: config['auth.password'],
    admin_project_name: config['auth.project_name'],
    admin_domain_name: config['auth.user_domain_name'] ?? 'Default',
  },
  identity: {
    uri_v3: config['auth.auth_url'].replace(/(\/v3)?\/?$/, '/v3'),
    v3_endpoint_type: 'publicURL',
    region: config.region_name || 'RegionOne',
    ...(config.cacert && { ca_certificates_file: config.cacert }),
    // As a dev cluster has them.
    user_lockout_failure_attempts: 2,
    user_lockout_duration: 5,
    user_unique_last_password_count: 2,
  },
  'identity-feature-enabled': {
    api_v2: false,
    api_v2_admin: false,
    trust: true,
    access_rules: true,
    application_credentials: true,
    domain_specific_drivers: true,
    project_tags: true,
    security_compliance: true,
  },
  service_available: { nova: true, glance: true, neutron: true, swift: true, cinder: true, horizon: false },
  'service-clients': { http_timeout: 120 },
  compute: {
    image_ref: images[0],
    image_ref_alt: images[1],
    flavor_ref: flavors[0],
    flavor_ref_alt: flavors[1],
    min_microversion: '2.1',
    max_microversion: '2.93',
  },
  // Tempest runs its tests of server metadata only with `xenapi_apis`.
  'compute-feature-enabled': { resize: true, snapshot: true, personality: true, xenapi_apis: true },
  // Tempest uploads random bytes in each listed format, and only raw images may be that.
  image: { container_formats: 'bare', disk_formats: 'raw' },
  'image-feature-enabled': { api_v1: false },
  network: {
    public_network_id: external.ID,
    floating_network_name: external.Name,
    dns_servers: '127.0.0.53,127.0.0.54',
  },
  'network-feature-enabled': { ipv6_subnet_attributes: true, port_security: true },
  validation: {
    run_validation: ssh,
    ssh_key_type: 'ecdsa',
    image_ssh_user: 'cloud',
    image_alt_ssh_user: 'cloud',
    ssh_shell_prologue: 'set -eu; PATH=$PATH:/sbin:/usr/sbin;',
    network_for_ssh: external.Name,
  },
  volume: {
    catalog_type: 'block-storage',
    storage_protocol: 'shoal',
    vendor_name: 'shoal',
    min_microversion: '3.0',
    max_microversion: '3.71',
  },
  'volume-feature-enabled': { backup: true, extend_attached_volume: true },
  'object-storage': { operator_role: 'member' },
  'object-storage-feature-enabled': { container_sync: false, tempurl_digest_hashlib: 'sha256' },
  scenario: { img_file: image, img_disk_format: 'qcow2' },
});

/** oslo.config expands `$NAME` in values. */
const iniOf = (settings) =>
  Object.entries(settings)
    .flatMap(([section, values]) => [
      `[${section}]`,
      ...Object.entries(values).map(([key, value]) => `${key} = ${String(value).split('$').join('$$')}`),
    ])
    .join('\n');

/** Resolves with each test's id and status. */
export const runTempest = async (out, cloud, { listed, regex, plugin, concurrency, ssh }) => {
  const workspace = join(out, 'workspace');
  const [empty, list] = [join(out, 'empty'), join(out, 'list.txt')];
  mkdirSync(empty, { recursive: true });
  // Tempest registers each workspace in the home folder.
  const env = { ...process.env, HOME: out };
  const made = await run('tempest', ['init', '--config-dir', empty, workspace], env, out);
  if (made.status !== 0) throw new Error(`tempest init: ${made.err.trim().split('\n').at(-1)}`);
  const settings = settingsOf(workspace, cloud, ssh);
  for (const [section, values] of Object.entries((await plugin?.settings(cloud)) ?? {}))
    settings[section] = { ...settings[section], ...values };
  writeFileSync(join(workspace, 'etc/tempest.conf'), iniOf(settings));
  writeFileSync(list, listed.join('\n'));

  const log = openSync(join(out, 'run.log'), 'w');
  // Tempest finds every plug-in that is installed.
  const others = `^(?!${plugin?.module ?? 'tempest'}\\.)`;
  const selection = regex ? ['--regex', regex, '--exclude-regex', others] : ['--load-list', list];
  const args = ['run', '--concurrency', String(concurrency), ...selection];
  await once(spawn('tempest', args, { cwd: workspace, env, stdio: ['ignore', log, log] }), 'close');
  const reader = [join(import.meta.dirname, 'read-subunit.py'), join(workspace, '.stestr/0')];
  const read = await run('/usr/bin/python3', reader);
  if (read.status !== 0) throw new Error(`it recorded no results. See ${join(out, 'run.log')}`);
  return JSON.parse(read.out);
};
