/**
 * How a saga's position is stored. The name of the step decides, so a release can insert steps. Agents of format 1
 * know only an index, which is kept beside the name so that a host can go back to such an agent during an upgrade.
 */
import { ShoalError } from '../../proto/error.ts';
import type { SagaKind } from './port.ts';

export interface StepPosition {
  /** Index into the kind's `indexedSteps`. */
  readonly step: number;
  /**
   * A null name is the position after the last step. An agent of format 1 copies this field while it moves `step`,
   * so the name counts only while both indexes agree.
   */
  readonly named?: { readonly name: string | null; readonly step: number };
}

const namesOf = (kind: SagaKind<unknown>): readonly string[] => kind.steps.map(({ name }) => name);

/** The stored form of an index into `kind.steps`. */
export const positionAt = (kind: SagaKind<unknown>, index: number): StepPosition => {
  const names = namesOf(kind);
  const step = names.slice(0, index).filter((name) => (kind.indexedSteps ?? names).includes(name)).length;
  return { step, named: { name: names[index] ?? null, step } };
};

/** The index into `kind.steps`. Throws DAMAGED if this release has no such step. */
export const indexAt = (kind: SagaKind<unknown>, { step, named }: StepPosition): number => {
  const names = namesOf(kind);
  const name = named?.step === step ? named.name : ((kind.indexedSteps ?? names)[step] ?? null);
  if (name === null) return names.length;
  if (names.includes(name)) return names.indexOf(name);
  throw new ShoalError('DAMAGED', `Cannot resume ${kind.name}: this release has no step "${name}"`);
};
