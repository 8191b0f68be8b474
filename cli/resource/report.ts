/** Tells the user about what a command created along the way. */
import type { Report } from '../../proto/client/launch.ts';
import { say } from '../output.ts';

export const sayCreated: Report = ({ kind, name }) => say(`Created ${kind} ${name}`);
