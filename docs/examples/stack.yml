# Two servers on a private network, one with a volume and a floating IP. See docs/guides/automation.md.
# Variables: disk (a qcow2 file) and public_key (a file). Credentials come from clouds.yaml and OS_CLOUD.
- name: Create the stack
  hosts: localhost
  gather_facts: false
  tasks:
    - name: Network
      openstack.cloud.network:
        name: stack

    - name: Subnet
      openstack.cloud.subnet:
        name: stack
        network_name: stack
        cidr: 10.10.0.0/24

    - name: Router
      openstack.cloud.router:
        name: stack
        network: public
        interfaces: [stack]

    - name: Security group
      openstack.cloud.security_group:
        name: stack

    - name: SSH rule
      openstack.cloud.security_group_rule:
        security_group: stack
        protocol: tcp
        port_range_min: 22
        port_range_max: 22
        remote_ip_prefix: 0.0.0.0/0

    - name: Key pair
      openstack.cloud.keypair:
        name: stack
        public_key_file: "{{ public_key }}"

    - name: Image
      openstack.cloud.image:
        name: stack
        filename: "{{ disk }}"
        disk_format: qcow2
        container_format: bare

    - name: Servers
      openstack.cloud.server:
        name: "{{ item }}"
        image: stack
        flavor: m1.tiny
        key_name: stack
        network: stack
        security_groups: [stack]
        meta:
          role: "{{ item }}"
        auto_ip: false
      loop: [web, db]

    - name: Volume
      openstack.cloud.volume:
        name: data
        size: 1

    - name: Volume attachment
      openstack.cloud.server_volume:
        server: web
        volume: data

    - name: Floating IP
      openstack.cloud.floating_ip:
        server: web
        network: public
        wait: true
