/** What a host has counted for its copy of a load balancer. */
import { Type } from 'typebox';

export const BalancerStatisticsRequest = Type.Object({ balancerId: Type.String({ maxLength: 64 }) });

const Count = Type.Number({ minimum: 0 });

const ByListener = Type.Record(
  Type.String(),
  Type.Object({
    activeConnections: Count,
    totalConnections: Count,
    bytesIn: Count,
    bytesOut: Count,
    requestErrors: Count,
  }),
);

/** Without `copy` if the host runs none. */
export const BalancerStatisticsAnswer = Type.Object({
  copy: Type.Optional(Type.Object({ copyId: Type.String({ maxLength: 64 }), listeners: ByListener })),
});
