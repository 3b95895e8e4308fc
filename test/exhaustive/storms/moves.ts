/** What can happen in a storm. A storm is plain data, so that it can be printed and shortened. */
import type { Command } from "../../../src/wire/header.ts";
import type { Zone } from "../delays.ts";

/** A replica by its index, or by its role when the move begins. */
export type Who = number | "primary" | "follower" | "other follower" | "furthest" | "replaced";
export type Kind = keyof typeof Command;

/** Messages. What is left out matches all. */
export interface Traffic {
  readonly from?: Who;
  readonly to?: Who;
  readonly only?: readonly Kind[];
  readonly except?: readonly Kind[];
}

export type Move =
  | { do: "wait"; seconds: number }
  | { do: "write"; ops: number; together: boolean }
  | { do: "read" | "lose a reply" | "free disks" }
  /** One of several readers asks this replica to answer by itself, while earlier reads may still wait. */
  | { do: "read at"; who: Who }
  | { do: "kill" | "cut power"; who: Who; restart: boolean }
  | { do: "lose file"; who: Who; clockBehind: boolean }
  /** One of every `apart` places goes bad, from the `first` on, as far as the budget allows (rot.ts). */
  | { do: "rot"; who: Who; zone: "blocks" | "replies"; first: number; apart: number }
  | { do: "hang"; who: Who; zone: Zone }
  /** From its next start until the disks are freed, the replica's state does not open. */
  | { do: "open late"; who: Who }
  /** Every replica that believes it leads hands over. Unless `planned`, it does so at once, and to any replica. */
  | { do: "hand over"; to: Who; planned: boolean }
  | { do: "drop"; traffic: Traffic }
  /** Messages wait until they are released. */
  | { do: "delay"; traffic: Traffic }
  /** Of each route's delayed messages, the oldest arrives, or the newest. */
  | { do: "release"; newest: boolean }
  /** The replica never gets one of the next prepares. */
  | { do: "withhold"; who: Who; ahead: number }
  /** Old messages arrive, once or twice a second from now on. `age` chooses among them, from 0 for the oldest to 1. */
  | { do: "repeat"; traffic: Traffic; age: number | "all"; lasting: boolean }
  /** Ends the oldest of the lasting faults of the network, or all, and starts the stopped replicas. */
  | { do: "heal"; all: boolean };

export interface Storm {
  readonly replicas: number;
  readonly checkpointInterval: number;
  /** These replicas finish a checkpoint as early as they can. */
  readonly eager: readonly number[];
  /** No file counts its starts, as is the case until the first raise of a log. */
  readonly isUncounted?: boolean;
  readonly moves: readonly Move[];
}
