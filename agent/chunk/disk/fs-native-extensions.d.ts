declare module 'fs-native-extensions' {
  /** Punches a hole: fallocate(2) with FALLOC_FL_PUNCH_HOLE. */
  export function trim(fd: number, offset: number, length: number): Promise<void>;
}
