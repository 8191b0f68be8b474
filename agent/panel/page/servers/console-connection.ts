/** What the graphical and the serial console have in common. */

export interface Connection {
  /** Also removes what it has drawn. */
  close(): void;
  /** Types the text. Rejects if the connection ends first. */
  paste(text: string): Promise<void>;
  sendCtrlAltDel?(): void;
}

/** Shows the console of the WebSocket `url` in `target`, and reports when it opens and closes. */
export type Connect = (target: HTMLElement, url: string, onChange: (isOpen: boolean) => void) => Connection;
