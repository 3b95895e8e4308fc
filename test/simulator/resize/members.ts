/** A cluster whose operator can stop members for good, and give them other data files. */
import { Cluster } from "../backup/cluster.ts";
import { type Image, imageOf } from "../backup/data-files.ts";
import { type Place, PlaceState } from "../place.ts";

export class Members extends Cluster {
  private readonly stopped = new Set<Place>();

  get voters(): Place[] {
    return this.places.filter(({ standby }) => !standby);
  }

  override crash(place: Place, power: boolean, downUs: number): void {
    if (place.state === PlaceState.down) return;
    place.crash(power);
    this.callbacks.after(downUs, () => {
      if (!this.ended && !this.stopped.has(place)) this.start(place);
    });
  }

  /** @returns Its data file. */
  stop(place: Place, power: boolean): Image {
    this.stopped.add(place);
    if (place.state !== PlaceState.down) place.crash(power);
    return imageOf(place.disk);
  }

  start(place: Place): void {
    this.stopped.delete(place);
    if (place.state === PlaceState.down) place.start();
  }

  startOn(place: Place, image: Image): void {
    place.disk.clear();
    for (const [sector, words] of image) place.disk.overwrite(sector, words);
    this.start(place);
  }
}
