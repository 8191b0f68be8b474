# Horizon's settings for shoal. See docs/guides/horizon.md.
OPENSTACK_KEYSTONE_URL = "http://127.0.0.1:9700/identity/v3"
ALLOWED_HOSTS = ["localhost", "127.0.0.1"]

# shoal has volume backups, which Horizon hides by default.
OPENSTACK_CINDER_FEATURES = {"enable_backup": True}
