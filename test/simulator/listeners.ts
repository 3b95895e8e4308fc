/**
 * Checkers that observe the messages between replicas and their journal writes. They detect a false claim at once, long
 * before it causes harm.
 */
import { AcknowledgedOps } from "./checkers/acknowledged.ts";
import { PromisedViews } from "./checkers/promised-views.ts";
import { ViewLogs } from "./checkers/view-logs.ts";

export class Listeners {
  private readonly promisedViews: PromisedViews;
  private readonly acknowledged: AcknowledgedOps;
  private readonly viewLogs: ViewLogs;

  constructor(fail: (reason: string) => never) {
    this.promisedViews = new PromisedViews(fail);
    this.acknowledged = new AcknowledgedOps(fail);
    this.viewLogs = new ViewLogs(fail);
  }

  /** A replica has heard this from another one. */
  told(bytes: Uint8Array, words: Uint32Array): void {
    this.promisedViews.told(bytes, words);
    this.acknowledged.told(bytes, words);
    this.viewLogs.told(bytes, words);
  }

  /** A replica's process begins, with what its superblock says. */
  started(replica: number, view: number, logView: number): void {
    this.promisedViews.started(replica, view, logView);
  }

  /** A prepare was handed to a replica's journal. */
  written(replica: number, logView: number, words: Uint32Array): void {
    this.viewLogs.written(replica, logView, words);
  }

  diskLost(replica: number): void {
    this.promisedViews.diskLost(replica);
    this.acknowledged.diskLost(replica);
  }
}
