/**
 * Counts what replicas hear and say: messages by command and sender, what a start finds in each slot of its journal,
 * and the lines of their logs that tell of a way which a replica took.
 */
import { Replica } from "../../../src/consensus/replica.ts";
import { EvictionReason } from "../../../src/protocol/status.ts";
import { Journal } from "../../../src/wal/journal.ts";
import { Decision, decisionTable } from "../../../src/wal/slot-state.ts";
import { Command, evictionHeader, frame, replyHeader } from "../../../src/wire/header.ts";
import { Operation } from "../../reference/operations.ts";
import { hit, situation } from "./hits.ts";

/** What only clients send, and replicas pass on. */
const fromClients: readonly number[] = [Command.request, Command.pingClient];
const toClients: readonly number[] = [Command.pongClient, Command.reply, Command.eviction];
/**
 * Replicas ask each other for stored replies; all else that clients get is for them alone. The server handles `backup`
 * before the replica, and seeds run no backup process.
 */
const neverBetweenReplicas: readonly number[] = [
  Command.reserved,
  Command.pongClient,
  Command.eviction,
  Command.backup,
];

const heard: number[] = [];
const answered: number[] = [];
const evicted: number[] = [];
const operations: number[] = [];

type Sayings = readonly (readonly [name: string, said: RegExp])[];

/** What a start says of its journal. */
const notes: Sayings = [
  ["a torn prepare is removed", /^op \d+ was torn/],
  ["a damaged prepare is to be fetched", /^op \d+ is damaged/],
  ["an op beyond the end of the log is removed", /^discarding op \d+, which is beyond the end/],
  ["an op beyond what can be committed is removed", /^discarding an op that is too far ahead/],
  ["the head is uncertain", /^op \d+ may have been written and lost/],
];
const noted = notes.map(([name]) => situation(`journal: ${name}`));

/** Other lines of logs, by what they tell of. */
const sayings: Sayings = [
  ["a cluster of one replays its log", /^replaying ops/],
  ["it takes part with its journal alone", /journal alone/],
  ["it moves to the cluster's checkpoint", /^moving to the cluster's checkpoint/],
  ["a checkpoint is fetched", /^fetching blocks of the checkpoint/],
  ["a checkpoint is complete", /^the checkpoint at op \d+ is complete/],
  ["it has gone on to a newer checkpoint", /is complete, after \d+ older/],
  ["a lost file is replaced", /^replacing a lost data file/],
  ["a lost file is rebuilt", /^rebuilt from the other replicas/],
  ["more blocks are damaged than are named", /^more blocks are damaged/],
  ["a block is long in coming", /^no other replica has sent .* so far/],
  ["a primary gives way for its disk", /^this primary gives way .*: its disk is much slower/],
  ["a primary gives way for its processor", /^this primary gives way .*: it gets much less/],
  ["a primary is cut off", /^too few followers answer/],
  ["a primary is heard again", /^enough followers answer again/],
  ["it follows a handover", /^changing from view .* because replica \d+ hands over/],
  ["it is up to date again", /^up to date with the cluster/],
];
const said = sayings.map(([name]) => situation(`log: ${name}`));

/** Changes the classes of this process: see methods.ts. */
export function watchReplicas(): void {
  for (const [name, command] of Object.entries(Command)) {
    if (!neverBetweenReplicas.includes(command)) {
      const sender = fromClients.includes(command) ? "clients" : "replicas";
      heard[command] = situation(`message: ${name} from ${sender}`);
    }
    if (toClients.includes(command)) answered[command] = situation(`message: ${name} to clients`);
  }
  for (const [name, reason] of Object.entries(EvictionReason)) {
    evicted[reason] = situation(`eviction: ${name}`);
  }

  for (const [name, operation] of Object.entries(Operation)) {
    if (operation !== Operation.pulse) operations[operation] = situation(`answered: ${name}`);
  }

  const { onMessage } = Replica.prototype;
  Replica.prototype.onMessage = function (message, sender) {
    const number = heard[message.bytes[frame.at.command]!];
    if (number !== undefined) hit(number);
    onMessage.call(this, message, sender);
  };

  const names = new Map(Object.entries(Decision).map(([name, decision]) => [decision, name]));
  /** By decision: those that the table has for one of several, and for one alone. */
  const several: number[] = [];
  const alone: number[] = [];
  for (const [, , , one, single] of decisionTable) {
    several[one] = situation(`journal of one of several: ${names.get(one)}`);
    alone[single] = situation(`journal of a replica alone: ${names.get(single)}`);
  }
  const { open } = Journal.prototype;
  Journal.prototype.open = function (start, onOpened) {
    open.call(this, start, (recovery) => {
      const numbers = start.single ? alone : several;
      for (const note of recovery.notes) countText(note, notes, noted);
      for (const decision of recovery.decisions) hit(numbers[decision]!);
      onOpened(recovery);
    });
  };
}

/** A client has got this. */
export function countAnswer(message: Uint8Array): void {
  const command = message[frame.at.command]!;
  const number = answered[command];
  if (number !== undefined) hit(number);
  const about =
    command === Command.eviction
      ? evicted[message[evictionHeader.at.reason]!]
      : operations[message[replyHeader.at.operation]!];
  if (about !== undefined && command !== Command.pongClient) hit(about);
}

/** A replica says this in its log. */
export function countSaying(text: string): void {
  countText(text, sayings, said);
}

function countText(text: string, kinds: Sayings, numbers: readonly number[]): void {
  for (const [index, [, pattern]] of kinds.entries()) if (pattern.test(text)) hit(numbers[index]!);
}
