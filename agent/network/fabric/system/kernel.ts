/** Applies a host's plan to the kernel. What is already right is left alone, so no connection is disturbed. */
import { createHash } from 'node:crypto';
import { realpathSync } from 'node:fs';
import { rmdir } from 'node:fs/promises';
import { isDeepStrictEqual } from 'node:util';
import type { NamespacePlan } from '../plan/namespace-plan.ts';
import { dropTable, hookChain, table } from '../plan/nftables.ts';
import type { HostPlan } from '../plan/plan-host.ts';
import { inside, type Namespace, nftCommand, run } from './command.ts';
import { applyDnsmasq, findDnsmasq } from './dnsmasq.ts';
import { applyEntries, applyProxies } from './entries.ts';
import { applyLinks, type LinkContext } from './links.ts';
import { openNamespaces } from './namespaces.ts';

export interface Applied {
  readonly namespaces: ReadonlyMap<string, Namespace>;
  /** What could not be done, by namespace. It is tried again by the next call. */
  readonly failures: ReadonlyMap<string, readonly string[]>;
}

export interface Kernel {
  /** One call at a time. A namespace whose plan has not changed is skipped. */
  apply(plan: HostPlan): Promise<Applied>;
  /** Makes the next `apply` compare everything, to repair what others changed. */
  forget(): void;
}

/** Not `flush ruleset`, which would also lift the fence. */
const dropPlannedTables = ['inet shoal', 'bridge shoal'].flatMap(dropTable);

/** A setting that the kernel lacks, such as one of IPv6, is skipped. */
const setSysctls = (namespace: Namespace, { sysctls }: NamespacePlan): Promise<string> =>
  run(inside(namespace, ['sh', '-e']), [
    'cd /proc/sys/net',
    ...Object.entries(sysctls).map(([path, value]) => `[ ! -e ${path} ] || echo ${value} >${path}`),
  ]);

export const openKernel = (dataDirectory: string): Kernel => {
  // Several agents may share a machine.
  const tag = createHash('sha256').update(realpathSync(dataDirectory)).digest('hex').slice(0, 12);
  const hostPrefix = `s${tag.slice(0, 7)}`;
  const runDirectory = `/run/shoal-net-${tag}`;
  const held = openNamespaces(runDirectory);
  const applied = new Map<string, { readonly pid: number; readonly plan: NamespacePlan }>();
  let appliedHostRules: string[] | undefined;

  /** Replaces shoal's two tables in the host's namespace and touches no other. */
  const applyHostRules = async (tunnelFilter: string | undefined): Promise<void> => {
    // The switch filters guests' unicast to the host by address; broadcast and multicast end here.
    const uplinkFilter = hookChain('filter', 'input', 0, [
      `iifname "${hostPrefix}up*" meta pkttype { broadcast, multicast } meta l4proto udp drop`,
    ]);
    const rules = Object.entries({ inet: tunnelFilter, bridge: uplinkFilter }).flatMap(([family, filter]) => {
      const name = `${family} shoal_${tag}`;
      return [...dropTable(name), ...(tunnelFilter ? [table(name, [filter])] : [])];
    });
    if (!isDeepStrictEqual(rules, appliedHostRules)) await run(nftCommand, rules);
    appliedHostRules = rules;
  };

  /**
   * All namespaces are prepared before any gets links, because one creates links in another. A new link is then
   * filtered from its first packet, and takes the sysctls' defaults.
   */
  const prepare = async (plan: NamespacePlan, namespace: Namespace): Promise<void> => {
    const before = applied.get(plan.name)?.plan;
    if (plan.ruleset !== before?.ruleset)
      await run(inside(namespace, nftCommand), [...dropPlannedTables, plan.ruleset]);
    if (!isDeepStrictEqual(plan.sysctls, before?.sysctls)) await setSysctls(namespace, plan);
  };

  const applyNamespace = async (
    plan: NamespacePlan,
    namespace: Namespace,
    context: LinkContext,
  ): Promise<string[]> => {
    const folder = held.folderOf(plan.name);
    const before = applied.get(plan.name)?.plan;
    const isSame = (part: keyof NamespacePlan): boolean => isDeepStrictEqual(plan[part], before?.[part]);
    applied.delete(plan.name);
    const failures: string[] = [];
    if (!isSame('links') || !isSame('entries')) {
      const links = await applyLinks(namespace, plan.links, context);
      for (const name of links.rewired) {
        applied.delete(name);
        // dnsmasq remembers links by their index.
        await applyDnsmasq(await held.ensure(name), held.folderOf(name), undefined);
      }
      failures.push(...links.failures, ...(await applyEntries(namespace, plan)));
    }
    if (!before || !isSame('dnsmasq') || !(await findDnsmasq(namespace, folder)))
      await applyDnsmasq(namespace, folder, plan.dnsmasq);
    if (failures.length === 0) applied.set(plan.name, { pid: namespace.pid, plan });
    return failures;
  };

  const remove = async (name: string, context: LinkContext): Promise<void> => {
    const namespace = await held.ensure(name);
    applied.delete(name);
    await applyDnsmasq(namespace, held.folderOf(name), undefined);
    // The kernel would delete the links too, but later, and their names and VNIs may be needed at once.
    await applyLinks(namespace, [], context);
    await held.release(name);
  };

  return {
    async apply(plan) {
      const namespaces = new Map<string, Namespace>();
      const failures = new Map<string, string[]>();
      const context = { hostPrefix, namespaces };
      const targets: [NamespacePlan, Namespace][] = [];
      for (const part of plan.namespaces) {
        const namespace = await held.ensure(part.name);
        namespaces.set(part.name, namespace);
        targets.push([part, namespace]);
      }
      const isReplaced = ([name, { pid }]: [string, Namespace]): boolean =>
        (applied.get(name)?.pid ?? pid) !== pid;
      if ([...namespaces].some(isReplaced)) applied.clear();
      if (plan.tunnelFilter) await applyHostRules(plan.tunnelFilter);
      for (const [part, namespace] of targets)
        await prepare(part, namespace).catch((error: Error) => {
          applied.delete(part.name);
          failures.set(part.name, [error.message]);
        });
      const prepared = targets.filter(([{ name }]) => !failures.has(name));
      const attempt = async (name: string, work: Promise<string[]>): Promise<void> => {
        const failed = await work.catch((error: Error) => [error.message]);
        if (failed.length === 0) return;
        applied.delete(name);
        failures.set(name, [...(failures.get(name) ?? []), ...failed]);
      };
      const earlier = new Map<string, NamespacePlan | undefined>();
      for (const [part, namespace] of prepared) {
        earlier.set(part.name, applied.get(part.name)?.plan);
        await attempt(part.name, applyNamespace(part, namespace, context));
      }
      // Last, because an announced floating IP draws its traffic here at once, and its router must be ready.
      for (const [part, namespace] of prepared)
        if (part.entries.proxy && !isDeepStrictEqual(part, earlier.get(part.name)))
          await attempt(part.name, applyProxies(namespace, earlier.get(part.name), part));
      const unwanted = (await held.names()).filter((name) => !namespaces.has(name));
      for (const name of unwanted) await remove(name, context);
      if (!plan.tunnelFilter && unwanted.length > 0) {
        await applyHostRules(undefined);
        // It is not empty while a machine without a port still runs in the switch namespace.
        await rmdir(runDirectory).catch(() => {});
      }
      return { namespaces, failures };
    },
    forget() {
      applied.clear();
      appliedHostRules = undefined;
    },
  };
};
