/** How things are called on the page. */
import { Ending, Fate, Role, type TimelineData } from "../data.ts";

export function endName(data: TimelineData, end: number): string {
  const total = data.replicas + data.standbys;
  if (end < data.replicas) return `r${end}`;
  return end < total ? `s${end}` : `c${end - total}`;
}

/** Names of the ends whose bits are set. */
export function endsText(data: TimelineData, bits: number): string {
  const names: string[] = [];
  for (let end = 0; bits >>> end !== 0; end += 1) {
    if ((bits >>> end) & 1) names.push(endName(data, end));
  }
  return names.join(" ");
}

const roles: Readonly<Record<number, string>> = {
  [Role.down]: "down",
  [Role.opening]: "opening",
  [Role.primary]: "primary",
  [Role.follower]: "follower",
  [Role.standby]: "standby",
  [Role.viewChange]: "view change",
  [Role.uncertain]: "awaits its log",
  [Role.stopped]: "gave up",
};

export function roleText(role: number): string {
  return role >= Role.paused ? `paused (${roles[role - Role.paused]})` : roles[role]!;
}

/** What the number of a message counts; others tell none. */
const numbers: Readonly<Record<string, string>> = {
  request: "",
  reply: "to",
  prepare: "op",
  prepareOk: "op",
  commit: "op",
  joinView: "op",
  view: "op",
  getHeaders: "op",
  getPrepare: "op",
  getReply: "op",
  block: "address",
  ping: "checkpoint",
};

const fates: Readonly<Record<number, string>> = {
  [Fate.lost]: "lost",
  [Fate.full]: "dropped: the link is full",
  [Fate.cut]: "lost with its connection",
  [Fate.damaged]: "arrives damaged",
  [Fate.unheard]: "nobody is there",
};

export function messageName(data: TimelineData, row: number): string {
  const { command, number } = data.messages;
  const name = data.commands[command[row]!] ?? `command ${command[row]}`;
  const what = numbers[name];
  if (what === undefined) return name;
  return [name, what, number[row]].filter((part) => part !== "").join(" ");
}

/** The sender, the receiver and the outcome of a message. */
export function wayText(data: TimelineData, row: number): string {
  const { from, to, view, fate } = data.messages;
  const way = `${endName(data, from[row]!)} → ${endName(data, to[row]!)}`;
  const end = fates[fate[row]!];
  return `${way}, view ${view[row]}${end === undefined ? "" : `, ${end}`}`;
}

/** All that can be searched of a message. */
export function messageText(data: TimelineData, row: number): string {
  return `${messageName(data, row)} ${wayText(data, row)}`;
}

const endings: Readonly<Record<number, string>> = {
  [Ending.answered]: "answered after",
  [Ending.ended]: "given up after",
  [Ending.waiting]: "without an answer for",
};

export function requestText(data: TimelineData, row: number): string {
  const { operation, request } = data.requests;
  const name = data.operations[operation[row]!] ?? `operation ${operation[row]}`;
  return `${name} request ${request[row]}`;
}

export function endingText(data: TimelineData, row: number): string {
  return endings[data.requests.ending[row]!]!;
}
