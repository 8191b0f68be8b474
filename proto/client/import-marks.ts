/** How the things that `shoal server import` has made are recognized. */
import type { Server } from '../rest/compute/server-answer.ts';
import type { Port } from '../rest/network/answers.ts';
import { neutron } from './network.ts';
import type { ProjectServices } from './port.ts';

/** A metadata item of the server. */
export const importSourceKey = 'shoal:import-source';
/** The description of its ports. */
export const importedPortMark = 'Made by shoal server import';

/** Compute keeps a port that it did not make, and these would go on holding their MAC addresses. */
export const importedPortsOf = async (api: ProjectServices, { id, metadata }: Server): Promise<Port[]> =>
  importSourceKey in metadata
    ? neutron.port.query(api, { device_id: id, description: importedPortMark })
    : [];
