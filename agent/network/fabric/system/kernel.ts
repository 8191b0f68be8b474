/** Applies a host's plan to the kernel. What is already right is left alone, so no connection is disturbed. */
import { createHash } from 'node:crypto';
import { realpathSync } from 'node:fs';
import { rmdir } from 'node:fs/promises';
import { isDeepStrictEqual } from 'node:util';
import { Failures, type Subject } from '../plan/failures.ts';
import type { NamespacePlan } from '../plan/namespace-plan.ts';
import { dropTable, hookChain, table } from '../plan/nftables.ts';
import type { HostPlan } from '../plan/plan-host.ts';
import { inside, type Namespace, nftCommand, run } from './command.ts';
import { applyDnsmasq, findDnsmasq } from './dnsmasq.ts';
import { applyEntries, applyProxies } from './entries.ts';
import { applyLinks, type LinkContext } from './links.ts';
import { openNamespaces } from './namespaces.ts';
import { openRuleset, type Ruleset } from './rulesets.ts';

export interface Kernel {
  /**
   * One call at a time. A namespace whose plan has not changed is skipped. What cannot be done is added to `failures`
   * and tried again by the next call. Resolves with the namespaces by name.
   */
  apply(plan: HostPlan, failures: Failures): Promise<ReadonlyMap<string, Namespace>>;
  /** Removes the whole data plane. */
  clear(): Promise<void>;
  /** Makes the next `apply` compare everything, to repair what others changed. */
  forget(): void;
}

const subjectOf = ({ links, subject }: NamespacePlan, linkName: string | undefined): Subject => {
  const link = links.find(({ name }) => name === linkName);
  // What is left of an earlier plan in the switch must not count as a failure of the whole switch.
  return link?.subject ?? (linkName && subject === 'the switch' ? `link ${linkName}` : subject);
};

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
  const rulesets = new Map<string, Ruleset & Pick<Namespace, 'pid'>>();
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
  const prepare = async (plan: NamespacePlan, namespace: Namespace, failures: Failures): Promise<void> => {
    const known = rulesets.get(plan.name);
    const ruleset = known?.pid === namespace.pid ? known : { ...openRuleset(namespace), pid: namespace.pid };
    rulesets.set(plan.name, ruleset);
    for (const [link, reason] of await ruleset.load(plan)) failures.add(subjectOf(plan, link), reason);
    // Traffic without a bound is better than none, on a kernel that cannot count connections.
    await ruleset
      .loadLimits(plan)
      .catch(({ message }: Error) => failures.add('the connection limits', message.replace(/\n.*/s, '')));
    if (!isDeepStrictEqual(plan.sysctls, applied.get(plan.name)?.plan.sysctls))
      await setSysctls(namespace, plan);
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
    rulesets.delete(name);
    await held.release(name);
  };

  const kernel: Kernel = {
    async apply(plan, failures) {
      const namespaces = new Map<string, Namespace>();
      const context = { hostPrefix, namespaces };
      for (const { name, subject } of plan.namespaces)
        await failures.attempt(
          subject,
          held.ensure(name).then((namespace) => namespaces.set(name, namespace)),
        );
      const isReplaced = ([name, { pid }]: [string, Namespace]): boolean =>
        (applied.get(name)?.pid ?? pid) !== pid;
      if ([...namespaces].some(isReplaced)) applied.clear();
      const prepared: [NamespacePlan, Namespace][] = [];
      for (const part of plan.namespaces) {
        const namespace = namespaces.get(part.name);
        if (namespace && (await failures.attempt(part.subject, prepare(part, namespace, failures))))
          prepared.push([part, namespace]);
        else applied.delete(part.name);
      }
      if (plan.tunnelFilter) await applyHostRules(plan.tunnelFilter);
      const attempt = async (part: NamespacePlan, work: Promise<string[]>): Promise<void> => {
        for (const reason of await work.catch((error: Error) => [error.message])) {
          applied.delete(part.name);
          failures.add(subjectOf(part, /\(.*?\b(?:dev|name) ([\w.-]+)/.exec(reason)?.[1]), reason);
        }
      };
      const earlier = new Map<string, NamespacePlan | undefined>();
      for (const [part, namespace] of prepared) {
        earlier.set(part.name, applied.get(part.name)?.plan);
        await attempt(part, applyNamespace(part, namespace, context));
      }
      // Last, because an announced floating IP draws its traffic here at once, and its router must be ready.
      for (const [part, namespace] of prepared)
        if (part.entries.proxy && !isDeepStrictEqual(part, earlier.get(part.name)))
          await attempt(part, applyProxies(namespace, earlier.get(part.name), part));
      const unwanted = (await held.names()).filter((name) =>
        plan.namespaces.every((part) => part.name !== name),
      );
      for (const name of unwanted) await failures.attempt('unused namespaces', remove(name, context));
      if (!plan.tunnelFilter && unwanted.length > 0) {
        await applyHostRules(undefined);
        // It is not empty while a machine without a port still runs in the switch namespace.
        await rmdir(runDirectory).catch(() => {});
      }
      return namespaces;
    },
    async clear() {
      const failures = new Failures();
      await kernel.apply({ namespaces: [] }, failures);
      if (failures.size > 0) throw new Error([...failures.values()].join('; '));
    },
    forget() {
      applied.clear();
      for (const ruleset of rulesets.values()) ruleset.forget();
      appliedHostRules = undefined;
    },
  };
  return kernel;
};
