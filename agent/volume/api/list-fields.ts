/** What each list can be filtered and sorted by. */
import { fieldsNamed } from './list-dialect.ts';

const common = 'id name description status size created_at updated_at';
const v1Names = { display_name: 'name', display_description: 'description' };

export const listFields = {
  volume: fieldsNamed(
    `${common} metadata bootable availability_zone snapshot_id source_volid user_id volume_type volume_type_id group_id migration_status consumes_quota`,
    { ...v1Names, glance_metadata: 'volume_image_metadata', host: 'os-vol-host-attr:host' },
  ),
  snapshot: fieldsNamed(`${common} metadata volume_id consumes_quota`, { ...v1Names, volume_size: 'size' }),
  backup: fieldsNamed(`${common} volume_id snapshot_id container availability_zone data_timestamp`, v1Names),
  attachment: fieldsNamed('id volume_id status', {
    instance_id: 'instance',
    attach_status: 'status',
    created_at: 'attached_at',
  }),
  transfer: fieldsNamed('id name volume_id created_at', v1Names),
  message: fieldsNamed('id resource_uuid resource_type event_id request_id message_level created_at'),
  qos_specs: fieldsNamed('id name consumer created_at'),
  volume_type: fieldsNamed('id name description extra_specs created_at'),
};
