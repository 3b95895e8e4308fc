/**
 * Damage to the blocks and stored replies of a storm's files, and its budget.
 *
 * Invariant: of each damaged place, another file has had an intact copy that no fault has taken. Whether that replica
 * has overwritten the copy since does not matter, so it is not spared for that.
 */
import { sectorSize } from "../../../src/core/limits.ts";
import { DataFileLayout } from "../../../src/wal/data-file.ts";
import type { Node } from "../../consensus/cluster.ts";

/** The ledger of a storm has fewer. */
const blocksMax = 200;

const noise = new Uint8Array(sectorSize).fill(0xa5);

interface Wound {
  readonly node: Node;
  readonly at: number;
  holders: Node[];
}

function stableSector({ io }: Node, at: number): Uint8Array {
  return io["stable"].sector(at / sectorSize);
}

const holds = (node: Node, at: number, content: Uint8Array): boolean =>
  Buffer.compare(stableSector(node, at), content) === 0;

export class Rot {
  /** Reply slots that have been damaged on some replica. */
  readonly scarredReplies = new Set<number>();
  private wounds: Wound[] = [];

  constructor(private readonly nodes: readonly Node[]) {}

  /** Damages one of every `apart` places, from the `first` on. */
  strike(node: Node, zone: "blocks" | "replies", first: number, apart: number): void {
    const layout = new DataFileLayout(node.format);
    const count = zone === "blocks" ? blocksMax : layout.clientsMax;
    for (let index = first; index < count; index += apart) {
      const at = zone === "blocks" ? layout.blockAt(index + 1) : layout.replyAt(index);
      const content = stableSector(node, at);
      // Noise would also destroy a write that is not durable yet.
      const isSettled = Buffer.compare(node.io.peek(at, sectorSize), content) === 0;
      if (!isSettled || holds(node, at, noise) || content.every((byte) => byte === 0)) continue;
      const holders = this.nodes.filter((other) => other !== node && holds(other, at, content));
      if (holders.length === 0 || !this.takeCopies(node, (wound) => wound.at === at)) continue;
      node.io.poke(at, noise);
      if (zone === "replies") this.scarredReplies.add(index);
      this.wounds.push({ node, at, holders });
    }
  }

  /** Returns false if the file must stay, because it is the last to have had what another has lost. */
  loseFile(node: Node): boolean {
    return this.takeCopies(node, () => true);
  }

  private takeCopies(node: Node, isTaken: (wound: Wound) => boolean): boolean {
    this.wounds = this.wounds.filter((wound) => holds(wound.node, wound.at, noise));
    const wounds = this.wounds.filter(isTaken);
    if (wounds.some(({ holders }) => holders.every((holder) => holder === node))) return false;
    for (const wound of wounds) wound.holders = wound.holders.filter((holder) => holder !== node);
    return true;
  }
}
