/**
 * The checker of machine seeds. It keeps its own record of what each file has done and heard (`file-record.ts`), from
 * the messages and writes that it sees.
 *
 * Invariants:
 * - All replicas execute the same op at each number.
 * - A peer accepts no ping of a file that it knows to be replaced or out of date. That file does not vote after the
 *   peer's answer, nor before it if nothing kept the two apart. One that already runs with others only has to pause.
 * - Only a replaced file, a copy, or an original whose copy a peer has accepted is refused.
 * - No process that a correct file rejects refuses it. No stray does while a majority runs with that file, and wrong files
 *   outvote it only while most correct ones are out of its reach.
 * - A refused file writes nothing but its superblock, sends nothing, and is refused at every start.
 * - No file writes or executes another op in the place of one that its journal has shown as committed.
 *
 * A loss is excused only after a peer that could not know better has taken the vote of a wrong file, in a way that the
 * fault model names. The other invariants hold even then.
 */
import type { Message } from "../../../src/bus/message-pool.ts";
import type { ReplicaParts } from "../../../src/consensus/open-replica.ts";
import type { ReplicaBus } from "../../../src/consensus/replica-bus.ts";
import { formatLevel } from "../../../src/core/format-level.ts";
import { DataFileLayout } from "../../../src/wal/data-file.ts";
import { headerCommit, headerOp } from "../../../src/wal/headers.ts";
import { Refusal } from "../../../src/wal/refusal.ts";
import { Command, frame, prepareHeader } from "../../../src/wire/header.ts";
import { pingHeader, pongHeader, startLayout, Verdict } from "../../../src/wire/replica-headers.ts";
import { prepareLevel } from "../../../src/wire/upgrade.ts";
import { History } from "../backup/history.ts";
import { fail, second } from "../backup/loop.ts";
import { hex } from "../checkers/prepare.ts";
import { PlaceState } from "../place.ts";
import { watched } from "../watched.ts";
import { type Limit, MachineCounts, type RefusalLimit } from "./counts.ts";
import { type FileRecord, replaces, type Step } from "./file-record.ts";
import { Hearsay, isApproval } from "./hearsay.ts";
import type { Machine } from "./machine.ts";
import type { Site } from "./site.ts";

const pollUs = second / 10;

/** A file may take so many polls to mark a step, and its peer as many to store the mark: 5 s in all. */
const storePolls = 25;

/** An objection keeps a file from voting for longer than this. */
const pauseUs = second;

/** The messages by which a file takes part in a quorum, or leads one. */
const votes: ReadonlySet<number> = new Set([
  Command.prepareOk,
  Command.exitView,
  Command.joinView,
  Command.commit,
]);

/** One process of a replica. */
class Run {
  /** Polls at which it was open and not paused. */
  polls = 0;
  /** The last poll that it has missed. Microseconds. */
  absentUs: number;
  accepted = false;
  /** Its file's last work, at each poll since a peer has accepted it. */
  readonly work: (Step | null)[] = [];
  /** Steps of peers that it has heard of, and may not have stored yet. */
  readonly unstored: { readonly step: Step; readonly atPoll: number }[] = [];
  /** By replica: the sender of the last ping, unless this process has refused it. */
  readonly admitted = new Map<number, Run>();
  /** The replicas of which it has accepted a counted start. */
  readonly vettedPeers = new Set<number>();
  /** The low word of its file's id. */
  fileId = 0;
  /** The peers that knew better when it began, and that it dials. */
  informed: Run[] = [];
  /** By replica: what the answer of such a peer has told it, and until when it must not vote for that. */
  readonly warnings = new Map<number, { text: string; by: Run; untilUs: number }>();
  readonly hearsay: Hearsay;

  constructor(
    readonly machine: Machine,
    readonly file: FileRecord,
    readonly startUs: number,
  ) {
    this.absentUs = startUs;
    this.hearsay = new Hearsay(file.replica, machine.options.format.replicaCount, startUs);
  }
}

interface Ping {
  readonly sender: Run;
  readonly madeAt: number;
  /** Its file is a replacement whose rebuild has not begun, and may still take a later time. */
  readonly mayRetry: boolean;
  /** A step that it must show. */
  readonly step: Step | null;
  /** By replica: the last process that has answered it, and what that knew against the sender. */
  readonly answers: Map<number, { readonly peer: Run; readonly objection: string | null }>;
}

export class Judge {
  readonly history = new History();
  readonly counts = new MachineCounts();
  /** A loss was excused, so there is no longer one history. */
  hasLoss = false;
  private excuse: Limit | null = null;
  /** A real file has taken a stray for a member, as the fault model allows. Any file may be refused after that. */
  private isMixed = false;
  private readonly runs = new Map<Machine, Run>();
  /** The low words of the ids that real files have pinged with. */
  private readonly realFileIds = new Set<number>();
  /** By stamp. */
  private readonly pings = new Map<string, Ping>();

  constructor(private readonly site: Site) {
    this.poll();
  }

  private poll(): void {
    const { site } = this;
    for (const [machine, run] of this.runs) {
      this.noticeWork(machine);
      if (machine.state === PlaceState.up && !machine.paused) this.age(run);
      else run.absentUs = site.queue.nowUs;
    }
    site.callbacks.after(pollUs, () => this.poll());
  }

  private age(run: Run): void {
    const { file, unstored } = run;
    run.polls += 1;
    if (run.accepted && countsStarts(file)) run.work.push(file.worked);
    while (unstored.length > 0 && unstored[0]!.atPoll + storePolls <= run.polls) {
      const { step } = unstored.shift()!;
      const { replica, generation } = step.file;
      const known = file.knows.get(replica)!;
      if (known.generation === generation) file.knows.set(replica, { ...known, step });
    }
  }

  noticeWork({ file, parts, state }: Machine): void {
    if (state !== PlaceState.up) return;
    file.isRebuilding = parts!.superblock.recovering;
    if (parts!.replica.op <= file.head) return;
    file.head = parts!.replica.op;
    file.worked = file.step();
  }

  /** Whether the last ping of that replica at `peer` came from the present process of `machine`, and passed. */
  admits(peer: Machine, machine: Machine): boolean {
    const run = this.runs.get(machine)!;
    return run.accepted && this.runs.get(peer)!.admitted.get(machine.index) === run;
  }

  /**
   * For members that do not come together. One may have taken a wrong file for the other, and may lack the standing to
   * refuse it. Returns the member that needs a new file, or null if the fault model explains no such quarrel.
   */
  misledMember(): Machine | null {
    const { members } = this.site;
    for (const peer of members) {
      const { hearsay, machine } = this.runs.get(peer)!;
      if (machine.state !== PlaceState.up) continue;
      for (const other of members) {
        if (other === peer || hearsay.of(this.runs.get(other)!).passes !== false) continue;
        const { file } = other;
        if (file.isMistake) return other;
        if (this.hasAcceptedRival(file) || this.isDisplaced(file)) return peer;
      }
    }
    return null;
  }

  /** Every member has executed a new op of the one history, so no earlier vote can excuse a later loss. */
  onSettled(): void {
    this.excuse = null;
    for (const { file } of this.site.members)
      for (const rival of this.rivalsOf(file)) rival.voted = null;
  }

  private filesOf(replica: number): FileRecord[] {
    const files = this.site.machines.map(({ file }) => file);
    return files.filter((file) => file.replica === replica && !file.isStray);
  }

  private rivalsOf(file: FileRecord): FileRecord[] {
    return this.filesOf(file.replica).filter(
      (other) => other !== file && other.generation === file.generation,
    );
  }

  private hasAcceptedRival(file: FileRecord): boolean {
    return this.rivalsOf(file).some(({ accepted }) => accepted);
  }

  /** An earlier file counts as the newer one, because its clock was ahead, or because its rebuild had not begun. */
  private isDisplaced(file: FileRecord): boolean {
    return this.filesOf(file.replica).some(
      ({ generation, heardAt }) => generation < file.generation && heardAt >= file.madeAt,
    );
  }

  private isCorrect(file: FileRecord): boolean {
    return (
      !file.isMistake &&
      !file.isStray &&
      this.filesOf(file.replica).every(({ generation }) => generation <= file.generation)
    );
  }

  // ── Processes ────────────────────────────────────────────────────────────────────────────────

  onStart(machine: Machine): void {
    const { file, hosts, index } = machine;
    const run = new Run(machine, file, this.site.queue.nowUs);
    this.runs.set(machine, run);
    file.worked = file.step();
    file.wasOutvoted &&= machine.lastWords !== null;
    // Only the last process knew that the later ones are committed.
    for (const op of file.executed.keys()) if (op > file.commitShown) file.executed.delete(op);
    if (file.refusal !== null) this.counts.add("starts of refused files");
    else if (this.isCorrect(file)) this.counts.add("correct starts");
    if (!countsStarts(file)) return;
    run.informed = hosts
      .slice(index + 1)
      .flatMap(({ machine: peer }) => this.runs.get(peer) ?? [])
      .filter(
        (peer) => peer.machine.state === PlaceState.up && peer.file.objectionTo(file) !== null,
      );
  }

  onOpened({ name, file }: Machine): void {
    if (file.retired) fail(`${name} runs a retired file`);
    if (file.refusal !== null) fail(`${name} runs again after its refusal: ${file.refusal}`);
  }

  onStopped(machine: Machine, text: string): void {
    const { name, file, parts } = machine;
    if (file.retired || file.refusal !== null) return;
    const cause = parts?.superblock.refusal ?? Refusal.none;
    if (cause !== Refusal.none) file.refusal = text;
    const { hearsay } = this.runs.get(machine)!;
    file.wasOutvoted = false;
    if (this.isMixed) return;
    if (file.isStray) {
      this.counts.add("strays stopped");
    } else if (cause === Refusal.contradicted || text.includes("have diverged")) {
      this.onLoss(`${name} has stopped: ${text}`);
      this.counts.add("replicas stopped for a committed op");
    } else if (!this.isCorrect(file)) {
      this.counts.add("files refused");
    } else if (cause === Refusal.none && hearsay.isAlone(this.site.queue.nowUs)) {
      file.wasOutvoted = true;
      this.counts.add("replicas outvoted by wrong files");
    } else if (cause !== Refusal.none && hearsay.believesStray(this.site.queue.nowUs)) {
      file.believedStray = true;
      this.excuseRefusal(name, "a stray had got further than its original");
    } else if (this.hasAcceptedRival(file)) {
      this.excuseRefusal(name, "a peer had taken a copy for the original");
    } else if (this.isDisplaced(file)) {
      this.excuseRefusal(name, "an earlier file had a later time");
    } else {
      fail(`${name} has a correct file, and has stopped: ${text}`);
    }
  }

  private excuseRefusal(name: string, limit: RefusalLimit): void {
    this.counts.add(`refusals excused: ${limit}`);
    this.site.world.note(name, "excused", limit);
  }

  excusesAssertion({ name }: Machine, { message }: Error): boolean {
    if (this.excuse === null) return false;
    this.onLoss(`${name}: ${message}`);
    this.counts.add("assertions after an excused loss");
    return true;
  }

  /** A member on an undetected copy may lack an op for which every election then waits. */
  excusesStall(text: string): boolean {
    if (this.excuse === null || !this.site.members.some(({ file }) => file.isMistake)) return false;
    this.onLoss(text);
    this.counts.add("stalls after an excused loss");
    return true;
  }

  onQuorumLost(lost: readonly Machine[]): void {
    const isExcused = ({ file }: Machine): boolean =>
      this.hasAcceptedRival(file) || this.isDisplaced(file) || file.believedStray;
    if (!lost.some(isExcused))
      fail(`no quorum is left without ${lost.map(({ name }) => name).join(" and ")}`);
    this.counts.add("quorums lost to excused refusals");
    if (lost.some(({ file }) => file.believedStray)) this.counts.add("of those, to strays");
    this.site.world.note("seed", "excused", `no quorum without ${lost.map(({ name }) => name)}`);
  }

  // ── Ops ──────────────────────────────────────────────────────────────────────────────────────

  watchDisk(machine: Machine): void {
    const { headerRingAt } = new DataFileLayout(machine.options.format);
    machine.disk.onWrite = (fileAt) => {
      if (machine.file.refusal !== null && fileAt >= headerRingAt)
        fail(`${machine.name} changes its refused file at offset ${fileAt}`);
    };
  }

  onComposed(machine: Machine, { journal, superblock }: ReplicaParts): void {
    const { file } = machine;
    journal.writePrepare = watched(journal.writePrepare, {
      done: ({ bytes, words }) => {
        keepsCommitted(machine, headerOp(words, 0), hex(bytes, 0));
        const commit = headerCommit(words, 0);
        return () => {
          file.commitShown = Math.max(file.commitShown, commit);
        };
      },
    });
    // A checkpoint beyond the journal cannot be compared with it.
    superblock.updateSync = watched(superblock.updateSync, { before: () => file.executed.clear() });
  }

  onExecuted(machine: Machine, { bytes, words, size }: Message): void {
    const { history } = this;
    const { file, name } = machine;
    const op = headerOp(words, 0);
    const checksum = hex(bytes, 0);
    const parent = hex(bytes, prepareHeader.at.parent);
    keepsCommitted(machine, op, checksum);
    keepsCommitted(machine, op - 1, parent);
    file.executed.set(op, checksum);
    file.level = Math.max(file.level, prepareLevel(words, 0));
    if (file.isStray) return;
    if (op > history.head || !history.has(op, checksum))
      this.site.world.note(name, "commit", `op ${op} ${checksum}`);
    if (this.hasLoss) return;
    const continues =
      op > history.head ? op === 1 || history.has(op - 1, parent) : history.has(op, checksum);
    if (continues) history.commit(op, bytes.subarray(0, size));
    else this.onLoss(`${name} has executed op ${op} of another log, so a committed op is lost`);
  }

  private onLoss(text: string): void {
    if (this.hasLoss) return;
    if (this.excuse === null) fail(text);
    this.hasLoss = true;
    this.counts.add(`losses excused: ${this.excuse}`);
    this.site.world.note("seed", "excused", `${text}; ${this.excuse}`);
  }

  // ── Messages ─────────────────────────────────────────────────────────────────────────────────

  watchBus(machine: Machine, bus: ReplicaBus): ReplicaBus {
    const run = this.runs.get(machine)!;
    bus.sendToReplica = watched(bus.sendToReplica, {
      before: (_to, message) => this.onSend(run, message),
    });
    return bus;
  }

  private onSend(run: Run, { command, words }: Message): void {
    const { name } = run.machine;
    if (run.file.refusal !== null) fail(`${name} sends command ${command} after its refusal`);
    if (command === Command.ping) {
      const { file } = run;
      const { recovering, lostView } = run.machine.parts!.superblock;
      const mayRetry = recovering && lostView === 0;
      if (lostView === 0) file.madeAt = words[pingHeader.word.fileId + 1]!;
      const stamp = stampOf(words, pingHeader.word.monotonic);
      const step = run.work.at(-storePolls) ?? null;
      run.fileId = words[pingHeader.word.fileId]!;
      if (!file.isStray) this.realFileIds.add(run.fileId);
      run.hearsay.isVetted = showsVetted(words);
      if (!this.pings.has(stamp))
        this.pings.set(stamp, {
          sender: run,
          madeAt: file.madeAt,
          mayRetry,
          step,
          answers: new Map(),
        });
    } else if (command === Command.pong) {
      const ping = this.pings.get(stampOf(words, pongHeader.word.monotonic))!;
      this.onAnswer(run, ping, words[pongHeader.word.verdict]!);
    } else if (votes.has(command)) {
      for (const { text, by, untilUs } of run.warnings.values()) {
        // The heartbeats of a paused primary end a little later, and commit nothing.
        const isDue = command !== Command.commit || untilUs === Infinity;
        if (isDue && this.site.queue.nowUs < untilUs && !by.hearsay.isOutnumbered)
          fail(`${name} votes, although ${text}`);
      }
      const counts = (peer: Run): boolean =>
        run.hearsay.of(peer).passes !== false && !peer.hearsay.isOutnumbered;
      const peer = run.informed.find((each) => this.wasInReach(run, each) && counts(each));
      if (peer !== undefined)
        fail(`${name} votes before it has heard ${peer.machine.name}, which knows better`);
      run.informed = [];
    }
  }

  private wasInReach(run: Run, peer: Run): boolean {
    const { network, linksChangedUs } = this.site;
    const { machine } = peer;
    if (this.runs.get(machine) !== peer || run.machine.hosts[machine.index]!.machine !== machine)
      return false;
    if (machine.isDown || machine.paused || network.isCut(run.machine.end, machine.end))
      return false;
    // Another process holds that connection.
    if (run.hearsay.of(peer).approves === null && run.hearsay.isApprovedFrom(machine.index))
      return false;
    return Math.max(linksChangedUs, peer.absentUs) < run.startUs && run.machine.pausedUntilUs === 0;
  }

  private onAnswer(
    peer: Run,
    { sender, madeAt, mayRetry, step, answers }: Ping,
    verdict: number,
  ): void {
    const { replica, generation } = sender.file;
    const objection = peer.file.objectionTo(sender.file);
    const passes = isApproval(verdict);
    let warning: string | null = null;
    if (objection !== null) {
      const text = `${peer.machine.name} knows that the file of ${sender.machine.name} is ${objection}`;
      // To a stray, every real file is a copy that has gone on by itself.
      const hasGoneOn = sender.file.accepted || (peer.file.isStray && !sender.file.isStray);
      const hasOwnMarks = objection === "out of date" && hasGoneOn;
      if (passes && !hasOwnMarks) fail(`${text}, and accepts it`);
      if (passes) this.counts.add("pings excused: a copy had earned marks of its own");
      else if (verdict !== Verdict.inUse && !mayRetry) warning = text;
    }
    answers.set(peer.file.replica, { peer, objection: warning });
    const speaker = peer.hearsay.of(sender);
    peer.hearsay.onAnswer(speaker, verdict);
    if (passes && sender.file.isStray && !peer.file.isStray)
      this.onStrayPassed(peer, sender, verdict);
    if (verdict !== Verdict.accepted) {
      peer.admitted.delete(replica);
      return;
    }
    if (speaker.isVetted) peer.vettedPeers.add(replica);
    sender.accepted = true;
    sender.file.accepted = true;
    const known = peer.file.knows.get(replica);
    const stored = known?.generation === generation && objection === null ? known.step : null;
    peer.file.knows.set(replica, { generation, madeAt, step: stored });
    if (step !== null && countsStarts(peer.file)) peer.unstored.push({ step, atPoll: peer.polls });
  }

  /** A real file remembers a stray only if that approves of it, or if it knows nothing of the original. */
  private onStrayPassed(peer: Run, stray: Run, verdict: number): void {
    const { file } = stray;
    const known = peer.file.knows.get(file.replica);
    const { peerFileIds } = peer.machine.parts!.superblock;
    // A file id is remembered before its start is accepted.
    const hasOtherId = !this.realFileIds.has(stray.fileId);
    if (
      verdict !== Verdict.accepted &&
      !(hasOtherId && peerFileIds[2 * file.replica] === stray.fileId)
    )
      return;
    const knowsOriginal = Boolean(known?.step) || peer.vettedPeers.has(file.replica);
    const mayRemember = peer.hearsay.of(stray).approves === true || !knowsOriginal;
    const text = `${peer.machine.name} takes a stray for replica ${file.replica}`;
    if (!mayRemember && !this.isMixed) fail(`${text}, although that objects to its file`);
    this.isMixed = true;
    this.excuse ??= "a stray that a peer could not tell from its original";
    this.onLoss(text);
  }

  private onPong(run: Run, from: number, words: Uint32Array): void {
    const { sender, answers } = this.pings.get(stampOf(words, pongHeader.word.monotonic))!;
    if (sender !== run) return;
    const { hearsay } = run;
    const { nowUs } = this.site.queue;
    const answer = answers.get(from)!;
    const speaker = hearsay.of(answer.peer);
    hearsay.onPong(speaker, words[pongHeader.word.verdict]!, nowUs);
    // A verdict waits for its sender's first ping.
    if (speaker.passes !== true) return;
    if (speaker.approves) {
      if (speaker.isVetted) run.warnings.delete(from);
    } else if (answer.objection !== null && (speaker.isVetted || !hearsay.isVetted)) {
      const untilUs = hearsay.isVetted ? nowUs + pauseUs : Infinity;
      run.warnings.set(from, { text: answer.objection, by: answer.peer, untilUs });
    }
  }

  onDelivered(machine: Machine, { command, bytes, words }: Message): void {
    const run = this.runs.get(machine)!;
    const from = bytes[frame.at.replica]!;
    if (command === Command.ping) {
      const { sender, madeAt } = this.pings.get(stampOf(words, pingHeader.word.monotonic))!;
      sender.file.heardAt = Math.max(sender.file.heardAt, madeAt);
      run.admitted.set(from, sender);
      const isCorrect = this.isCorrect(sender.file);
      if (showsVetted(words) && run.hearsay.of(sender).approves) run.warnings.delete(from);
      run.hearsay.onPing(sender, showsVetted(words), isCorrect, this.site.queue.nowUs);
    } else if (command === Command.pong) {
      this.onPong(run, from, words);
    } else if (votes.has(command)) {
      const voter = run.admitted.get(from);
      if (voter === undefined) return;
      voter.file.voted = voter.file.step();
      if (this.excuse !== null || voter.file.isStray || run.file.isStray) return;
      this.excuse = this.limitOf(voter.file, run.file);
      if (this.excuse !== null)
        this.site.world.note(voter.machine.name, "uncaught", `${this.excuse}, at ${machine.name}`);
    }
  }

  /** Why `peer` may take this vote of a wrong file. Null if the file is right, or if the fault model has no excuse. */
  private limitOf(file: FileRecord, peer: FileRecord): Limit | null {
    if (peer.objectionTo(file) !== null) return null;
    const successor = this.filesOf(file.replica).find(
      (other) => other.accepted && other.generation !== file.generation && replaces(other, file),
    );
    if (successor !== undefined && peer.generation > successor.generation)
      return "a replaced file that only a newer peer heard";
    const rival = this.rivalsOf(file).find(({ voted }) => file.lacks(voted));
    if (rival === undefined) return null;
    return this.site.running.some((machine) => machine.file === rival)
      ? "a clone that no peer in reach knew to be behind"
      : "a copy that no peer in reach knew to be behind";
  }
}

function keepsCommitted({ name, file }: Machine, op: number, checksum: string): void {
  if (op <= file.commitShown && (file.executed.get(op) ?? checksum) !== checksum)
    fail(`${name} discards op ${op}, which its journal showed as committed`);
}

/** A new or rebuilt file is at level 1 until it has executed the raise. */
function countsStarts({ level }: FileRecord): boolean {
  return formatLevel(level)?.countsStarts === true;
}

function showsVetted(ping: Uint32Array): boolean {
  const isCounted = ping[pingHeader.word.start + startLayout.word.count] !== 0;
  return isCounted && ping[pingHeader.word.unvetted] === 0;
}

function stampOf(words: Uint32Array, at: number): string {
  return `${words[at]} ${words[at + 1]}`;
}
