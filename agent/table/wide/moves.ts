/** The upgrades that take tables from the ordinary partitions to the wide ones. Part of the stored format. */

export interface Move {
  /** It begins when the cluster reaches this level. */
  readonly format: number;
  /** The sort key of its two registers. */
  readonly key: string;
  /**
   * True: after the freeze each row moves when it is next used, so nobody waits for the whole copy. False: writers
   * wait, because hosts of formats 2 to 5 read the old rows until the switch.
   */
  readonly isOnline: boolean;
}

export const firstMove: Move = { format: 2, key: '', isOnline: false };
export const secondMove: Move = { format: 6, key: '6', isOnline: true };
