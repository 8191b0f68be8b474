/**
 * Tempest's plug-ins, by the name that `--plugin` takes.
 *
 * `debian` is the package, and `module` the Python module that it installs. `regex` selects the tests that run by default.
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
};

/** In the form of `cli/system-packages.json`. */
export const packageOf = ({ debian, module }) => ({ [debian]: `/usr/lib/python3/dist-packages/${module}` });
