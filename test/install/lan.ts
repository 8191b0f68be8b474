/** Machines on one bridge without a gateway. Needs root. */
import { shellWith, startMachine } from './machine.ts';

/** Returns a function that starts a machine and plugs it in. All of them stop when the test ends. */
export const startLan = async (t) => {
  const bridge = await startMachine();
  t.teardown(bridge.stop);
  await bridge.sh('ip link add br0 up type bridge mcast_snooping 0');
  let ports = 0;
  return async (address, environment) => {
    const machine = await startMachine(environment);
    t.teardown(machine.stop);
    await shellWith('nsenter', '--target', bridge.pid, '--net').sh(
      `ip link add port${++ports} up master br0 type veth peer name eth0 netns ${machine.pid}`,
    );
    await machine.sh(`ip address add ${address}/24 dev eth0; ip link set eth0 up`);
    return { ...machine, address };
  };
};
