/**
 * A stuck replica gives up its checkpoint once it can rely on those of enough peers (peer-checkpoints.ts). Few storms get
 * as far as the loss that a wrong reliance allows, so the reliance itself is checked.
 */
import type { Node } from "../../consensus/cluster.ts";
import { fail } from "../judge.ts";

function reliesOn({ parts }: Node, peer: Node): boolean {
  const { stateSync, superblock } = parts!.replica;
  const { peerCheckpoints } = stateSync;
  if (peerCheckpoints["comparedOp"] !== superblock.checkpointOp) return false;
  return (peerCheckpoints["ahead"] & (1 << peer.index)) !== 0;
}

export function checkReliance(nodes: readonly Node[]): void {
  const running = nodes.filter(({ up }) => up);
  for (const node of running) {
    for (const peer of running.filter((other) => reliesOn(node, other))) {
      const [own, other] = [node.parts!.superblock, peer.parts!.superblock];
      // Until the news of a lost file arrives, the loss counts as the one fault that the cluster must survive.
      if (own.peerFileIds[2 * peer.index] !== other.fileId[0]) continue;
      const claim = `r${node.index} relies on the checkpoint of r${peer.index}`;
      if (other.checkpointOp < own.checkpointOp) fail(`${claim}, which is older than its own`);
      if (reliesOn(peer, node)) fail(`${claim}, which relies on it in turn`);
    }
  }
}
