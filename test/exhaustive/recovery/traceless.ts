/**
 * The exception of docs/safety.md: an acknowledged op of which neither copy is intact, and whose slot looks unfinished.
 *
 * - In a cluster, one of its two writes must have been lost or misplaced.
 * - A single server must have crashed.
 * - Two bad copies are a trace. Only a single server may drop such an op, and it must warn.
 *
 * Each such image is counted, and compared with those that power cuts alone leave before the op is acknowledged. If it
 * has a twin there, no recovery can do better without doubting the power cut too.
 *
 * In a cluster, about three quarters of the images have such a twin. In nearly all others, a write was misplaced onto
 * the op's own slot, or the slot is outdated and its header is bad. To doubt such slots, recovery would have to give up
 * its vote after damage to a header sector alone.
 */
import { headerSize, sectorSize } from "../../../src/core/limits.ts";
import {
  bodyIntact,
  checkSlotHeader,
  Fault,
  headerMessageSize,
  headerOp,
} from "../../../src/wal/headers.ts";
import { type Disk, headerAt, type Image, type Place } from "./disk.ts";
import type { Facts } from "./facts.ts";
import type { Prepare } from "./prepares.ts";

export interface Exceptions {
  /** A power cut leaves the same bytes. */
  identical: number;
  /** It does, apart from which wrong bytes fail a checksum, and from sectors that cannot be read. */
  alike: number;
  /** No power cut in the scope leaves this. */
  distinct: number;
  /** Not compared, because a single server warns that an op may be lost. */
  warned: number;
}

const bad = "bad";
const badBody = "bad body ";

export function isTraceless(disk: Disk, image: Image, facts: Facts, prepare: Prepare): boolean {
  if (disk.holdsPrepare(image, prepare) || disk.holdsHeader(image, prepare)) return false;
  if (disk.scope.replicas === 1) return facts.faults > 0 && !facts.isStopped;
  return facts.missed.includes(disk.layout.slotOf(prepare.op));
}

export class Traceless {
  private readonly excused = new Map<Image, Prepare>();
  private readonly warned = new Set<Image>();
  /** The images without damage, each with the prepares that are acknowledged in all its histories. */
  private readonly cuts = new Map<Image, readonly Prepare[]>();
  private readonly looks = new Map<string, string>();

  constructor(private readonly disk: Disk) {}

  excuses(image: Image, facts: Facts, prepare: Prepare, warns: boolean): boolean {
    if (!isTraceless(this.disk, image, facts, prepare)) return false;
    if (warns) this.warned.add(image);
    else if (this.isAllBad(image, prepare)) return false;
    else this.excused.set(image, prepare);
    return true;
  }

  /** A power cut without any fault leaves this image. */
  addCut(image: Image, { acknowledged }: Facts): void {
    keepCommon(this.cuts, image, acknowledged);
  }

  count(exceptions: Exceptions): void {
    exceptions.warned += this.warned.size;
    const shapes = new Map<string, readonly Prepare[]>();
    for (const [image, acknowledged] of this.cuts) {
      keepCommon(shapes, this.shapeOf(image), acknowledged);
    }
    for (const [image, prepare] of this.excused) {
      const isTwin = (acknowledged?: readonly Prepare[]): boolean =>
        acknowledged !== undefined && !acknowledged.includes(prepare);
      if (isTwin(this.cuts.get(image))) exceptions.identical += 1;
      else if (isTwin(shapes.get(this.shapeOf(image)))) exceptions.alike += 1;
      else exceptions.distinct += 1;
    }
  }

  /** Neither copy begins with a valid header of another op, which would be the slot's earlier content. */
  private isAllBad(image: Image, { op }: Prepare): boolean {
    const slot = this.disk.layout.slotOf(op);
    const places = this.disk.places.filter(({ slots }) => slots.includes(slot));
    return places.every((place) => {
      const look = this.copyLook(image, place, slot);
      const { words } = image.sectors[place.index]!;
      return look.startsWith(badBody) ? headerOp(words, 0) === op : look.startsWith(bad);
    });
  }

  /** All that checksums can tell of an image. */
  private shapeOf(image: Image): string {
    const looks = this.disk.places.map((place) => {
      const key = `${place.index} ${image.sectors[place.index]!.id}`;
      const look = this.looks.get(key) ?? this.lookOf(image, place);
      this.looks.set(key, look);
      return look;
    });
    return `${image.root.id} ${looks.join(" ")}`;
  }

  private lookOf(image: Image, place: Place): string {
    if (!place.isHeaders) return this.copyLook(image, place, place.slots[0]!);
    const first = place.slots[0]! - headerAt(place.slots[0]!) / headerSize;
    const length = sectorSize / headerSize;
    return Array.from({ length }, (_, index) => this.copyLook(image, place, first + index)).join();
  }

  private copyLook(image: Image, place: Place, slot: number): string {
    const { options, slotCount } = this.disk.layout;
    const sector = image.sectors[place.index]!;
    const at = place.isHeaders ? headerAt(slot) : 0;
    const fault = checkSlotHeader(sector, at, options.cluster, slot, slotCount);
    if (fault !== Fault.none) return fault === Fault.misdirected ? `${bad} place` : bad;
    const isWhole =
      place.isHeaders || bodyIntact(sector.bytes, 0, headerMessageSize(sector.words, 0));
    return `${isWhole ? "" : badBody}${sector.words[at / 4]}`;
  }
}

function keepCommon<Key>(
  common: Map<Key, readonly Prepare[]>,
  key: Key,
  prepares: readonly Prepare[],
): void {
  common.set(key, common.get(key)?.filter((one) => prepares.includes(one)) ?? prepares);
}
