/** Glance's quotas, which are limits in Keystone. The size is in MiB. */
export const imageLimitNames: readonly string[] = ['image_count_total', 'image_size_total'];
