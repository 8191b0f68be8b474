/** Tells the user about what a command created along the way. */
import { say } from '../output.ts';

export interface Created {
  readonly kind: string;
  readonly name: string;
  readonly id?: string;
}

export type Report = (created: Created) => void;

export const sayCreated: Report = ({ kind, name }) => say(`Created ${kind} ${name}`);
