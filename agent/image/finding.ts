/** The result of inspecting a disk image. */

export interface Finding {
  readonly format: string;
  /** null: the format does not say, or not where we look. */
  readonly virtualBytes: number | null;
  /** Why it is refused. */
  readonly fault?: string;
}
