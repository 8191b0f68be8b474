/** The part of noVNC's API that the panel uses. The package has no types. */
declare module '@novnc/novnc' {
  export default class RFB extends EventTarget {
    constructor(target: HTMLElement, url: string);
    scaleViewport: boolean;
    background: string;
    focus(options?: FocusOptions): void;
    disconnect(): void;
    /** Without `isDown`, it presses and releases the key. */
    sendKey(keysym: number, code: string | null, isDown?: boolean): void;
    sendCtrlAltDel(): void;
  }
}

/** Its copy of pako, a port of zlib. `libraries.ts` gives these names. */
declare module '@novnc/novnc/pako/zstream' {
  export default class ZStream {
    input: Uint8Array;
    avail_in: number;
    output: Uint8Array;
    avail_out: number;
    next_out: number;
    msg: string;
  }
}

declare module '@novnc/novnc/pako/inflate' {
  import type ZStream from '@novnc/novnc/pako/zstream';

  export const Z_OK: number;
  export const Z_STREAM_END: number;
  export function inflateInit2(stream: ZStream, windowBits: number): number;
  export function inflate(stream: ZStream, flush: number): number;
}
