/** The port forwardings of a floating IP, in requests and in answers. */
import { type Static, Type } from 'typebox';
import { each, IntOrNull, Nullable, optional, Str } from '../answer.ts';

const Text = Type.String({ maxLength: 255 });
const Port = Type.Integer({ minimum: 1, maximum: 65_535 });
/** `80` or `8000:8099`. */
const PortRange = Type.Union([Type.String({ pattern: '^\\d{1,5}(:\\d{1,5})?$' }), Port, Type.Null()]);

const changeable = optional({
  ...each(Text, 'protocol', 'internal_port_id', 'internal_ip_address', 'description'),
  ...each(Nullable(Port), 'external_port', 'internal_port'),
  ...each(PortRange, 'external_port_range', 'internal_port_range'),
});
const closed = { additionalProperties: false };

export const ForwardingChange = Type.Object(changeable, closed);
export const NewForwarding = Type.Object(
  {
    ...changeable,
    ...each(Text, 'protocol', 'internal_port_id'),
    ...optional(each(Text, 'project_id', 'tenant_id')),
  },
  closed,
);
export type ForwardingBody = Static<typeof ForwardingChange> & Partial<Static<typeof NewForwarding>>;

/** A port is null where the forwarding is for a range. */
const summary = {
  ...each(Str, 'id', 'protocol', 'internal_port_id', 'internal_ip_address'),
  ...each(IntOrNull, 'external_port', 'internal_port'),
};
const ranges = each(Str, 'external_port_range', 'internal_port_range');

export const Forwarding = Type.Object({ ...summary, ...ranges, description: Str });
/** In a floating IP. Only a forwarding of a range has the ranges. */
export const ForwardingSummary = Type.Object({ ...summary, ...optional(ranges) });
