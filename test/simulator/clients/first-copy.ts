/**
 * Checks that our client sends a write to the primary first, if it is connected to it. Followers forward requests, so a
 * client that chooses badly still gets its answers, and would show only in the few seeds that cut its replica off.
 *
 * A connection counts from its first pong, because the client must know the name of its history before it uses it.
 */
import type { Link, MakeLinks } from "../../../src/client/link.ts";
import { isRead } from "../../../src/protocol/operations.ts";
import { isDiskNotice } from "../../../src/wire/disk-notice.ts";
import { Command, frame, requestHeader } from "../../../src/wire/header.ts";
import { historyNameIn } from "../../../src/wire/history-notice.ts";
import { readInteger } from "../../reference/codec.ts";
import { hex } from "../checkers/prepare.ts";
import type { World } from "../interfaces.ts";

/** @param onRequest - Gets the member that has the first copy of a read, or −1 for a write. */
export function watchFirstCopies(
  makeLinks: MakeLinks,
  world: World,
  onRequest: (reader: number) => void,
): MakeLinks {
  return (owner, cluster) => {
    const ponged = new Set<Link>();
    const [opened, arrived] = [owner.opened.bind(owner), owner.arrived.bind(owner)];
    owner.opened = (link) => {
      ponged.delete(link);
      opened(link);
    };
    owner.arrived = (link, memory, size) => {
      const isNotice = isDiskNotice(memory) || historyNameIn(memory.words) !== undefined;
      if (memory.bytes[frame.at.command] === Command.pongClient && !isNotice) ponged.add(link);
      arrived(link, memory, size);
    };
    return watchLinks(makeLinks(owner, cluster), ponged, world, onRequest);
  };
}

function watchLinks(
  links: readonly Link[],
  ponged: ReadonlySet<Link>,
  world: World,
  onRequest: (reader: number) => void,
): readonly Link[] {
  const seen = new Set<string>();
  const check = (link: Link, request: Uint8Array): void => {
    const checksum = hex(request, frame.at.checksum);
    const reads = isRead(request[requestHeader.at.operation]!);
    if (seen.has(checksum)) return;
    seen.add(checksum);
    onRequest(reads ? link.index : -1);
    if (reads) return;
    const primary = links[Number(readInteger(request, frame.at.view, 4)) % world.replicaCount]!;
    if (link === primary || !primary.open || !ponged.has(primary)) return;
    world.fail(`a client sends a write to r${link.index} before the primary r${primary.index}`);
  };
  for (const link of links) {
    const send = link.send.bind(link);
    link.send = (message) => {
      if (message[frame.at.command] === Command.request) check(link, message);
      send(message);
    };
  }
  return links;
}
