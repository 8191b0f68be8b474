# Two servers on a private network, one with a volume and a floating IP, and a load balancer.
# See docs/guides/automation.md.
terraform {
  required_providers {
    openstack = {
      source = "terraform-provider-openstack/openstack"
    }
  }
}

# Credentials come from clouds.yaml and OS_CLOUD.
provider "openstack" {}

variable "disk" {
  description = "A qcow2 file to boot"
  type        = string
}

variable "public_key" {
  description = "An SSH public key file"
  type        = string
}

data "openstack_networking_network_v2" "public" {
  name = "public"
}

resource "openstack_networking_network_v2" "stack" {
  name = "stack"
}

resource "openstack_networking_subnet_v2" "stack" {
  name       = "stack"
  network_id = openstack_networking_network_v2.stack.id
  cidr       = "10.10.0.0/24"
}

resource "openstack_networking_router_v2" "stack" {
  name                = "stack"
  external_network_id = data.openstack_networking_network_v2.public.id
}

resource "openstack_networking_router_interface_v2" "stack" {
  router_id = openstack_networking_router_v2.stack.id
  subnet_id = openstack_networking_subnet_v2.stack.id
}

resource "openstack_networking_secgroup_v2" "stack" {
  name = "stack"
}

resource "openstack_networking_secgroup_rule_v2" "ssh" {
  security_group_id = openstack_networking_secgroup_v2.stack.id
  direction         = "ingress"
  ethertype         = "IPv4"
  protocol          = "tcp"
  port_range_min    = 22
  port_range_max    = 22
  remote_ip_prefix  = "0.0.0.0/0"
}

# The load balancer connects from addresses of the subnet.
resource "openstack_networking_secgroup_rule_v2" "http" {
  security_group_id = openstack_networking_secgroup_v2.stack.id
  direction         = "ingress"
  ethertype         = "IPv4"
  protocol          = "tcp"
  port_range_min    = 8080
  port_range_max    = 8080
  remote_ip_prefix  = openstack_networking_subnet_v2.stack.cidr
}

resource "openstack_compute_keypair_v2" "stack" {
  name       = "stack"
  public_key = file(var.public_key)
}

resource "openstack_images_image_v2" "stack" {
  name             = "stack"
  local_file_path  = var.disk
  disk_format      = "qcow2"
  container_format = "bare"
  properties       = { os_distro = "debian" }
}

resource "openstack_compute_instance_v2" "server" {
  for_each        = toset(["web", "db"])
  name            = each.key
  image_id        = openstack_images_image_v2.stack.id
  flavor_name     = "m1.tiny"
  key_pair        = openstack_compute_keypair_v2.stack.name
  security_groups = [openstack_networking_secgroup_v2.stack.name]
  metadata        = { role = each.key }

  network {
    uuid = openstack_networking_subnet_v2.stack.network_id
  }
}

resource "openstack_blockstorage_volume_v3" "data" {
  name = "data"
  size = 1
}

resource "openstack_compute_volume_attach_v2" "data" {
  instance_id = openstack_compute_instance_v2.server["web"].id
  volume_id   = openstack_blockstorage_volume_v3.data.id
}

data "openstack_networking_port_v2" "web" {
  device_id = openstack_compute_instance_v2.server["web"].id
}

resource "openstack_networking_floatingip_v2" "web" {
  pool       = data.openstack_networking_network_v2.public.name
  port_id    = data.openstack_networking_port_v2.web.id
  depends_on = [openstack_networking_router_interface_v2.stack]
}

resource "openstack_lb_loadbalancer_v2" "stack" {
  name          = "stack"
  vip_subnet_id = openstack_networking_subnet_v2.stack.id
}

resource "openstack_lb_listener_v2" "http" {
  loadbalancer_id = openstack_lb_loadbalancer_v2.stack.id
  protocol        = "HTTP"
  protocol_port   = 80
}

resource "openstack_lb_pool_v2" "http" {
  listener_id = openstack_lb_listener_v2.http.id
  protocol    = "HTTP"
  lb_method   = "ROUND_ROBIN"
}

resource "openstack_lb_member_v2" "http" {
  for_each      = openstack_compute_instance_v2.server
  pool_id       = openstack_lb_pool_v2.http.id
  name          = each.key
  address       = each.value.access_ip_v4
  protocol_port = 8080
  subnet_id     = openstack_networking_subnet_v2.stack.id
}

resource "openstack_lb_monitor_v2" "http" {
  pool_id     = openstack_lb_pool_v2.http.id
  type        = "HTTP"
  url_path    = "/"
  delay       = 5
  timeout     = 3
  max_retries = 2
}

resource "openstack_networking_floatingip_v2" "balancer" {
  pool       = data.openstack_networking_network_v2.public.name
  port_id    = openstack_lb_loadbalancer_v2.stack.vip_port_id
  depends_on = [openstack_networking_router_interface_v2.stack]
}

output "balancer_address" {
  value = openstack_networking_floatingip_v2.balancer.address
}

output "address" {
  value = openstack_networking_floatingip_v2.web.address
}
