import type { LogOutput } from "../../service/log-lines.ts";

/** Where a command writes. A real one wraps the process's streams; tests record. */
export interface Terminal extends LogOutput {
  out(text: string): void;
  /** Waits while the reader of `out` is far behind. False if it has gone. */
  wantsMore?(): Promise<boolean>;
  /** Progress output may be redrawn in place on the error stream. */
  readonly interactive: boolean;
  /** Where the two programs conflict, the caller expects TigerBeetle's behaviour. */
  readonly asTigerBeetle?: boolean;
  /** About the command line. A server logs it in the format of its log. */
  readonly notice?: string | undefined;
}
