/** The port forwardings of floating IPs. Whoever may see or change the floating IP may do so with them. */
import { ForwardingChange, NewForwarding } from '../../../proto/rest/network/port-forwarding.ts';
import { networkRoutes as routes } from '../../../proto/rest/network.ts';
import { getOwned } from '../model/access.ts';
import { floatingIps } from '../model/collections.ts';
import { forwardingsOf } from '../model/forwardings.ts';
import type { FloatingIpRecord } from '../records.ts';
import { deleteForwarding, getForwarding, saveForwarding } from '../resources/port-forwardings.ts';
import { bodyChecker, unwrap } from './body.ts';
import type { Call, Serve } from './context.ts';
import { forwardingFields, forwardingView } from './forwarding-view.ts';
import { listPage, pickFields } from './list-dialect.ts';
import { changeResource } from './serve-resource.ts';

const kind = 'port_forwarding';
const parent = { kind: 'floatingip', collection: floatingIps } as const;
const checkNew = bodyChecker(NewForwarding, kind);
const checkChange = bodyChecker(ForwardingChange, kind);

const floatingIpOf = ({ store, caller, id }: Call): Promise<FloatingIpRecord> =>
  getOwned(store.reader(), caller, floatingIps, id);
const idOf = ({ params }: Call): string => params.forwardingId ?? '';

export const serveForwardings = (serve: Serve): void => {
  // The types cannot follow `fields=`.
  type Whole = ReturnType<typeof forwardingView>;
  serve(routes.listPortForwardings, async (call) => {
    const all = forwardingsOf(await floatingIpOf(call)).map(forwardingView);
    const { items, links } = listPage(all, forwardingFields, call);
    return { body: { port_forwardings: items as Whole[], port_forwardings_links: links as never } };
  });
  serve(routes.showPortForwarding, async (call) => {
    const shown = forwardingView(getForwarding(await floatingIpOf(call), idOf(call)));
    return { body: { [kind]: pickFields(shown, call.query) as Whole } };
  });
  serve(routes.createPortForwarding, async (call) => {
    const body = checkNew(unwrap(call.body, kind));
    const rule = await changeResource(parent, call, 'add_port_forwarding', (tx, floatingIp) =>
      saveForwarding(tx, call, floatingIp, body),
    );
    return { body: { [kind]: forwardingView(rule) } };
  });
  serve(routes.updatePortForwarding, async (call) => {
    const body = checkChange(unwrap(call.body, kind));
    const rule = await changeResource(parent, call, 'update_port_forwarding', (tx, floatingIp) =>
      saveForwarding(tx, call, floatingIp, body, getForwarding(floatingIp, idOf(call))),
    );
    return { body: { [kind]: forwardingView(rule) } };
  });
  serve(routes.deletePortForwarding, async (call) => {
    await changeResource(parent, call, 'remove_port_forwarding', async (tx, floatingIp) =>
      deleteForwarding(tx, floatingIp, idOf(call)),
    );
    return {};
  });
};
