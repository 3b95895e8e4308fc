/** The state of a replica that clients, workload and checkers may see. */
import type { ReplicaParts } from "../../src/consensus/open-replica.ts";
import type { ReplicaView } from "./interfaces.ts";
import { thisRelease } from "./levels/release.ts";
import { type Place, PlaceState } from "./place.ts";
import { StateQuery } from "./state-query.ts";

export class View implements ReplicaView {
  constructor(
    private readonly place: Place,
    private readonly advance: () => boolean,
  ) {}

  get index(): number {
    return this.place.index;
  }
  get standby(): boolean {
    return this.place.standby;
  }
  get up(): boolean {
    return this.place.state === PlaceState.up;
  }
  get parts(): ReplicaParts | null {
    return this.place.parts;
  }
  get starts(): number {
    return this.place.starts;
  }
  get view(): number {
    return this.place.parts?.replica.view ?? 0;
  }
  get op(): number {
    return this.place.parts?.replica.op ?? 0;
  }
  get commitMin(): number {
    return this.place.parts?.replica.commitMin ?? 0;
  }
  get commitMax(): number {
    return this.place.parts?.replica.commitMax ?? 0;
  }
  get mayMisjudge(): boolean {
    const { launch, parts } = this.place;
    return launch.release !== thisRelease && parts?.storage.settings.level.takesBundles === false;
  }
  query(operation: number, body: Uint8Array): Uint8Array {
    const query = new StateQuery(this.place, this.advance);
    return query.run(operation, body);
  }
}
