import { steadyTimers } from '../fake/steady-time.ts';
import { until } from '../until.ts';

const latencyMs = 5;

/** Gives every request a latency, and counts up a register through `host` without a pause. */
export const keepChanging = async (net, host) => {
  net.hold = () => steadyTimers.sleep(latencyMs);
  const table = host.tables.registers({ name: 'busy' });
  let isOn = true;
  const busy = {
    acknowledged: 0,
    /** Ends the changes. */
    async stored() {
      await busy[Symbol.asyncDispose]();
      return table.get('p', 'count');
    },
    async [Symbol.asyncDispose]() {
      isOn = false;
      await changing;
    },
  };
  const changing = (async () => {
    while (isOn) {
      await table.change('p', 'count', (count = 0) => count + 1);
      busy.acknowledged++;
    }
  })();
  await until(() => busy.acknowledged > 10);
  return busy;
};
