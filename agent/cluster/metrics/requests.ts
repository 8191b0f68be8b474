/** Counts and times the requests that this host answers. No label holds anything that a client can choose freely. */
import { Counter, Histogram, type Registry } from 'prom-client';
import { type Answered, answers } from '../../http/answers.ts';

const methods = new Set(['GET', 'HEAD', 'PUT', 'POST', 'PATCH', 'DELETE', 'COPY', 'OPTIONS']);
const bucketsSeconds = [0.005, 0.025, 0.1, 0.25, 1, 2.5, 10, 60];

/** Returns the function that stops counting. */
export const countRequests = (registry: Registry): (() => void) => {
  const registers = [registry];
  const requests = new Counter({
    name: 'shoal_http_requests_total',
    help: 'Requests that this host answered.',
    labelNames: ['api', 'method', 'status'],
    registers,
  });
  const durations = new Histogram({
    name: 'shoal_http_request_duration_seconds',
    help: 'Time until an answer was ready to send. It includes reading an upload.',
    labelNames: ['api', 'method'],
    buckets: bucketsSeconds,
    registers,
  });
  const quorumFailures = new Counter({
    name: 'shoal_quorum_failures_total',
    help: 'Requests that failed because too few replicas answered.',
    registers,
  });

  const count = (message: unknown): void => {
    const { api, method: given, status, error, durationMs } = message as Answered;
    const method = methods.has(given) ? given : 'other';
    requests.inc({ api, method, status });
    durations.observe({ api, method }, durationMs / 1_000);
    if (error === 'QUORUM_MISSED') quorumFailures.inc();
  };
  answers.subscribe(count);
  return () => void answers.unsubscribe(count);
};
