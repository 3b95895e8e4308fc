/**
 * What one process and its peers have told each other of their files, as the judge sees it on the network. It shows
 * whose word must count, and whether the process had any ground to stop.
 */
import { Verdict } from "../../../src/wire/replica-headers.ts";
import { second } from "../backup/loop.ts";
import type { FileRecord } from "./file-record.ts";

/** A replica remembers an approval for longer than this, and waits longer before strangers outvote it. */
const backedUs = 2 * second;
const outvotedUs = 3.5 * second;

/** Another process, as this one has heard it. */
export class Speaker {
  isVetted = false;
  /** This process has not objected to its last ping, and it has not objected in its last pong. Null: none has come. */
  passes: boolean | null = null;
  approves: boolean | null = null;
  /** It has objected while it passed. */
  hasObjected = false;

  constructor(readonly file: FileRecord) {}
}

interface Process {
  readonly file: FileRecord;
}

export const isApproval = (verdict: number): boolean =>
  verdict === Verdict.accepted || verdict === Verdict.admitted;

export class Hearsay {
  /** This process has pinged as a counted start that peers have vetted. */
  isVetted = false;
  private readonly speakers = new Map<Process, Speaker>();
  /** The replicas to a process of which this one has objected. */
  private readonly objectedTo = new Set<number>();
  /** By replica: when a correct file last pinged, and when a peer last backed this file. */
  private readonly correctUs: number[];
  private readonly approvedUs: number[];

  constructor(
    private readonly replica: number,
    private readonly replicaCount: number,
    startUs: number,
  ) {
    this.correctUs = Array.from({ length: replicaCount }, () => startUs);
    this.approvedUs = this.correctUs.map(() => -Infinity);
  }

  of(process: Process): Speaker {
    if (!this.speakers.has(process)) this.speakers.set(process, new Speaker(process.file));
    return this.speakers.get(process)!;
  }

  /** Whether this process has objected to a majority, which may then go on without it. */
  get isOutnumbered(): boolean {
    return 2 * this.objectedTo.size > this.replicaCount;
  }

  /** An objection follows a ping at once, but an approval may be withheld. */
  onPing(sender: Process, isVetted: boolean, isCorrect: boolean, nowUs: number): void {
    Object.assign(this.of(sender), { isVetted, passes: true });
    if (isCorrect) this.correctUs[sender.file.replica] = nowUs;
  }

  onAnswer(speaker: Speaker, verdict: number): void {
    speaker.passes = isApproval(verdict);
    if (!speaker.passes) this.objectedTo.add(speaker.file.replica);
    this.weigh(speaker);
  }

  onPong(speaker: Speaker, verdict: number, nowUs: number): void {
    speaker.approves = isApproval(verdict);
    if (speaker.approves && speaker.passes === true && (speaker.isVetted || this.isVetted))
      this.approvedUs[speaker.file.replica] = nowUs;
    this.weigh(speaker);
  }

  /** Whether no correct file has lately pinged from a majority of the places. */
  isAlone(nowUs: number): boolean {
    const silent = this.correctUs.filter(
      (atUs, replica) => replica !== this.replica && nowUs - atUs >= outvotedUs,
    );
    return 2 * silent.length > this.replicaCount;
  }

  /** Whether some process in that replica's place has approved of this file. */
  isApprovedFrom(replica: number): boolean {
    return [...this.speakers.values()].some(
      ({ file, approves }) => file.replica === replica && approves,
    );
  }

  /** Whether it has admitted a stray whose objection may refuse it now, by the table in `peer-verdicts.ts`. */
  believesStray(nowUs: number): boolean {
    const backers = this.approvedUs.filter((atUs) => nowUs - atUs <= backedUs).length;
    const hasMajority = 2 * (1 + backers) > this.replicaCount;
    return [...this.speakers.values()].some(
      ({ file, isVetted, hasObjected }) =>
        file.isStray && hasObjected && (!this.isVetted || (isVetted && !hasMajority)),
    );
  }

  private weigh(speaker: Speaker): void {
    if (speaker.approves !== false || speaker.passes !== true) return;
    this.approvedUs[speaker.file.replica] = -Infinity;
    speaker.hasObjected = true;
  }
}
