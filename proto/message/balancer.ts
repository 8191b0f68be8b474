/** What a host has counted for its copy of a load balancer. */
import { Type } from 'typebox';

export const BalancerStatisticsRequest = Type.Object({ balancerId: Type.String({ maxLength: 64 }) });

const Count = Type.Number({ minimum: 0 });

/** By listener. Empty if the host runs no copy. */
export const BalancerStatisticsAnswer = Type.Record(
  Type.String(),
  Type.Object({
    activeConnections: Count,
    totalConnections: Count,
    bytesIn: Count,
    bytesOut: Count,
    requestErrors: Count,
  }),
);
