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
  /** This process has said that its file is a wrong one, and not merely told it to wait. */
  isWrong = false;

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
  /** It has pinged as one that they have yet to vet. */
  isStarting = false;
  /** It has admitted a stray whose objection it could not wait out, by the table in `peer-verdicts.ts`. */
  believesStray = false;
  private readonly speakers = new Map<Process, Speaker>();
  /** The replicas in whose place it has met a process that it rejects and that rejects it, and no right one since. */
  private readonly suspects = new Set<number>();
  /** By replica: when a correct file last pinged, and when a peer last backed this file. */
  private readonly correctUs: number[];
  private readonly approvedUs: number[];
  /** When a speaker whose word counts first objected. */
  private objectedUs = Infinity;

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

  mayIgnore({ file, passes }: Speaker): boolean {
    return passes === false || this.suspects.has(file.replica);
  }

  /** Whether that speaker's objection counts now. It waits for the speaker's first ping. */
  mustHeed(speaker: Speaker): boolean {
    return speaker.passes !== null && !this.mayIgnore(speaker);
  }

  /** An objection follows a ping at once, but an approval may be withheld. */
  onPing(sender: Process, isVetted: boolean, isCorrect: boolean, nowUs: number): void {
    Object.assign(this.of(sender), { isVetted, passes: true, isWrong: false });
    if (isCorrect) this.correctUs[sender.file.replica] = nowUs;
  }

  onAnswer(speaker: Speaker, verdict: number, nowUs: number): void {
    speaker.passes = isApproval(verdict);
    speaker.isWrong = !speaker.passes && verdict !== Verdict.inUse;
    this.weigh(speaker, nowUs);
  }

  onPong(speaker: Speaker, verdict: number, nowUs: number): void {
    const { replica } = speaker.file;
    speaker.approves = isApproval(verdict);
    if (speaker.approves && speaker.passes === true) {
      this.suspects.delete(replica);
      if (speaker.isVetted || this.isVetted) this.approvedUs[replica] = nowUs;
    }
    this.weigh(speaker, nowUs);
  }

  /** Whether no correct file has lately pinged from a majority of the places. */
  isAlone(nowUs: number): boolean {
    const silent = this.correctUs.filter(
      (atUs, replica) => replica !== this.replica && nowUs - atUs >= outvotedUs,
    );
    return 2 * silent.length > this.replicaCount;
  }

  private weigh(speaker: Speaker, nowUs: number): void {
    const { file, isVetted, isWrong, approves } = speaker;
    if (approves !== false) return;
    if (isWrong) this.suspects.add(file.replica);
    if (!this.mustHeed(speaker)) return;
    this.approvedUs[file.replica] = -Infinity;
    const backers = this.approvedUs.filter((atUs) => nowUs - atUs <= backedUs).length;
    const hasMajority = 2 * (1 + backers) > this.replicaCount;
    this.objectedUs = Math.min(this.objectedUs, nowUs);
    const waits = this.isStarting && !isVetted && (hasMajority || nowUs - this.objectedUs < second);
    const isBacked = waits || (this.isVetted && (hasMajority || !isVetted));
    // The others can go on without a paused replica only if they are a quorum.
    const isSpare = isVetted && this.replicaCount > 3;
    if (file.isStray && (!isBacked || isSpare)) this.believesStray = true;
  }
}
