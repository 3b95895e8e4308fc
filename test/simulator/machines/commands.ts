/** What the operator's commands do to disks. Each new file gets a machine of its own, whose service is still off. */
import { OfflineFile } from "../../../src/backup/offline-file.ts";
import { withoutSuccessors, writeRetirement } from "../../../src/wal/retirement.ts";
import { superblockLayout } from "../../../src/wal/superblock-layout.ts";
import { second } from "../backup/loop.ts";
import { DiskIo } from "../disk-io.ts";
import { formattedImage } from "../formatted.ts";
import { thisRelease } from "../levels/release.ts";
import { PlaceMemory } from "../memory.ts";
import { memory, pool } from "../simulation.ts";
import { FileRecord } from "./file-record.ts";
import { HostName, type Machine } from "./machine.ts";
import type { Site } from "./site.ts";

/** `format` for generation 0, and otherwise `recover`. The file's id has the time, which may be wrong. */
export async function createFile(
  site: Site,
  replica: number,
  generation: number,
): Promise<Machine> {
  const machine = site.add(new FileRecord(replica, generation));
  const random = site.world.random("files");
  machine.disk.load(
    formattedImage(pool, machine.options.format, Math.min(generation, 1), thisRelease),
  );
  const wall = new Uint32Array(2);
  machine.clock.wallNs(wall, 0);
  const wrongBy = generation > 0 && random.chance(0.1) ? random.range(-3600, 3600) : 0;
  const id = [
    random.u32(),
    Math.floor((wall[1]! * 2 ** 32 + wall[0]!) / (1000 * second)) + wrongBy,
  ];
  await rewrite(machine, (words) => words.set(id, superblockLayout.word.fileId));
  return machine;
}

/** Formats a file for each replica, and gives each machine a name. */
export async function createCluster(site: Site): Promise<void> {
  while (site.hosts.length < site.replicaTotal)
    site.hosts = [...site.hosts, new HostName(site, await createFile(site, site.hosts.length, 0))];
  for (const machine of site.members) machine.hosts = site.hosts;
}

/** A snapshot of a running replica's volume, or a copy of a stopped replica's file, with the same service. */
export function copyFile(site: Site, original: Machine): Machine {
  site.judge.noticeWork(original);
  const copy = site.add(original.file.copy());
  copy.disk.copy(original.disk, !original.isDown);
  copy.volume.fileBytes = original.volume.fileBytes;
  copy.hosts = original.hosts;
  copy.hasNewAddress = original.hasNewAddress;
  site.world.note(
    copy.name,
    "copied",
    `from ${original.name}, ${original.isDown ? "stopped" : "running"}`,
  );
  return copy;
}

export async function retire(machine: Machine): Promise<void> {
  await rewrite(machine, (words) => writeRetirement(words, withoutSuccessors));
  machine.file.retired = true;
}

async function rewrite(machine: Machine, change: (words: Uint32Array) => void): Promise<void> {
  const buffers = new PlaceMemory(memory, 0);
  await new OfflineFile(machine.name, new DiskIo(machine.disk, buffers), 0).rewrite(change);
  buffers.release();
}
