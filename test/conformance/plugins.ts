import { buildMemberServer } from './member-server.ts';

const octavia = { debian: 'octavia-tempest-plugin', module: 'octavia_tempest_plugin' };
const octaviaSettings = (more = {}) => ({
  load_balancer: {
    RBAC_test_type: 'owner_or_admin',
    member_role: 'member',
    admin_role: 'admin',
    enabled_provider_drivers: ['amphora', 'amphorav2', 'octavia', 'ovn']
      .map((name) => `${name}:shoal's distributed load balancer`)
      .join(),
    ...{ build_interval: 0.5, check_interval: 0.5, lb_build_interval: 0.5 },
    ...{ build_timeout: 60, check_timeout: 60, lb_build_timeout: 120 },
    ...more,
  },
  // The plug-in then skips a test that gets 501 for an option that shoal does not support.
  'loadbalancer-feature-enabled': { not_implemented_is_error: false, terminated_tls_enabled: false },
});

/**
 * Tempest's plug-ins, by the name that `--plugin` takes.
 *
 * `debian` is the package, and `module` the Python module that it installs. `tools` are other packages that it needs.
 * `regex` selects the tests that run by default.
 * `settings(cloud)` gives sections for tempest.conf, where `cloud` comes from `prepareCloud`. They apply to that plug-in's runs only.
 */
export const plugins = {
  neutron: {
    debian: 'neutron-tempest-plugin',
    module: 'neutron_tempest_plugin',
    regex: String.raw`^neutron_tempest_plugin\.api\..*(RBACSharedNetworks|ExternalNetworksRBAC|ip_availability|port_forwarding)`,
    settings: async ({ json }) => ({
      'network-feature-enabled': {
        api_extensions: (await json('extension', 'list', '--network')).map(({ Alias }) => Alias).join(),
      },
      neutron_plugin_options: { available_type_drivers: 'flat,vlan,vxlan', max_mtu: 1450 },
    }),
  },
  octavia: {
    ...octavia,
    regex: String.raw`^octavia_tempest_plugin\.tests\.api\.v2\.test_(load_balancer|listener|pool|member|healthmonitor|provider)\.(?!.*failover)`,
    settings: async () => octaviaSettings(),
  },
  'octavia-traffic': {
    ...octavia,
    tools: { 'golang-go': 'go' },
    regex: String.raw`^octavia_tempest_plugin\.tests\.scenario\.v2\.test_traffic_ops\.(?!.*(l7policies|flow_log))`,
    settings: async () => ({
      ...octaviaSettings({
        test_server_path: buildMemberServer(),
        enable_security_groups: true,
        build_timeout: 120,
        scp_connection_timeout: 60,
      }),
      // Emulated guests may take this long to start on a busy machine.
      validation: { ssh_timeout: 600 },
    }),
  },
};

/** In the form of `cli/system-packages.json`. */
export const packageOf = ({ debian, module, tools }) => ({
  [debian]: `/usr/lib/python3/dist-packages/${module}`,
  ...tools,
});
