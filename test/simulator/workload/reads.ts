/** Lookups and queries, mostly of what exists. */
import type { Prng } from "../../../src/core/prng.ts";
import {
  accountFilterCodec,
  changeEventsFilterCodec,
  encodeArray,
  idCodec,
  queryFilterCodec,
} from "../../reference/codec.ts";
import { makeAccountFilter, makeQueryFilter } from "../../reference/make.ts";
import { timestampMax, u128Max } from "../../reference/records.ts";
import { u128 } from "./identifiers.ts";
import type { Knowledge } from "./knowledge.ts";
import { anyOf, type Mix } from "./mix.ts";

interface Stamped {
  readonly id: bigint;
  readonly timestamp: bigint;
}

interface Tagged {
  readonly user_data_128: bigint;
  readonly user_data_64: bigint;
  readonly user_data_32: number;
  readonly code: number;
}

/** Of queries over transfers: two conditions that many meet, and none both. They go through the whole history. */
const neverMetShare = 0.1;

export class ReadMaker {
  constructor(
    private readonly random: Prng,
    private readonly mix: Mix,
    private readonly knowledge: Knowledge,
  ) {}

  /** Ids of one lookup. */
  ids(transfers: boolean, count: number): Uint8Array {
    const { random, mix } = this;
    const objects = transfers ? this.knowledge.transfers : this.knowledge.accounts;
    const { usedUp } = this.knowledge;
    const ids: bigint[] = [];
    for (let index = 0; index < count; index += 1) {
      const unknown = objects.length === 0 || random.chance(mix.badShare);
      if (!unknown) ids.push(objects[random.below(objects.length)]!.id);
      else if (usedUp.length === 0 || random.chance(0.5)) ids.push(u128(random));
      else ids.push(usedUp[random.below(usedUp.length)]!);
    }
    return encodeArray(idCodec, ids);
  }

  /** @param limitMax - Results that the query may ask for. */
  accountFilter(limitMax: number): Uint8Array {
    const { random, mix } = this;
    const { accounts, transfers } = this.knowledge;
    const unknown = accounts.length === 0 || random.chance(mix.badShare);
    const hot = random.chance(mix.hotShare);
    const among = hot ? Math.min(mix.hotAccounts, accounts.length) : accounts.length;
    const nobody = [0n, u128Max, u128(random)][random.below(3)]!;
    return accountFilterCodec.encode(
      makeAccountFilter({
        account_id: unknown ? nobody : accounts[random.below(among)]!.id,
        ...this.conditions(transfers),
        ...this.range(transfers),
        ...this.reserved(58),
        limit: this.limit(limitMax, transfers.length),
        flags: this.flags(random.range(1, 7)),
      }),
    );
  }

  queryFilter(transfers: boolean, limitMax: number): Uint8Array {
    const { random, mix } = this;
    const { palette } = mix;
    const objects = transfers ? this.knowledge.transfers : this.knowledge.accounts;
    if (transfers && palette.userData64.length > 1 && random.chance(neverMetShare)) {
      const conditions = {
        user_data_64: palette.userData64[1]!,
        user_data_32: palette.userData32[1]!,
      };
      return queryFilterCodec.encode(makeQueryFilter({ ...conditions, limit: limitMax }));
    }
    return queryFilterCodec.encode(
      makeQueryFilter({
        ...this.conditions(objects),
        ...this.range(objects),
        ...this.reserved(6),
        ledger: random.chance(0.3) ? anyOf(random, [...palette.ledgers, palette.vastLedger]) : 0,
        limit: this.limit(limitMax, objects.length),
        flags: this.flags(random.below(2)),
      }),
    );
  }

  changesFilter(limitMax: number): Uint8Array {
    const { transfers } = this.knowledge;
    return changeEventsFilterCodec.encode({
      ...this.range(transfers),
      ...this.reserved(44),
      limit: this.limit(limitMax, transfers.length),
    });
  }

  private flags(usual: number): number {
    const { random, mix } = this;
    return random.chance(mix.badShare) ? (usual ^ (1 << random.below(32))) >>> 0 : usual;
  }

  /** Seldom a byte that has to be 0. */
  private reserved(bytes: number): { reserved?: bigint } {
    const { random, mix } = this;
    if (!random.chance(mix.badShare / 4)) return {};
    return { reserved: 1n << BigInt(random.below(8 * bytes)) };
  }

  /** Mostly none or one; all of an object's at times, since several together seldom match anything else. */
  private conditions(objects: readonly Tagged[]) {
    const { random, mix } = this;
    const { palette } = mix;
    if (objects.length > 0 && random.chance(0.1)) {
      const { user_data_128, user_data_64, user_data_32, code } = anyOf(random, objects);
      return { user_data_128, user_data_64, user_data_32, code };
    }
    const some = (): boolean => random.chance(0.2);
    return {
      user_data_128: some() ? anyOf(random, palette.userData128) : 0n,
      user_data_64: some() ? anyOf(random, palette.userData64) : 0n,
      user_data_32: some() ? anyOf(random, palette.userData32) : 0,
      code: some() ? anyOf(random, palette.codes) : 0,
    };
  }

  /** Both ends open, or at times of objects, or right beside them. */
  private range(objects: readonly Stamped[]) {
    const { random, mix } = this;
    const end = (): bigint => {
      if (objects.length === 0 || random.chance(0.4)) return 0n;
      const { timestamp } = anyOf(random, objects);
      return random.chance(0.7) ? timestamp : timestamp + BigInt(random.range(0, 2) - 1);
    };
    const [one, other] = random.chance(0.05) ? sameTwice(end()) : [end(), end()];
    if (random.chance(mix.badShare / 4)) {
      // The latest time that there is, and the first that there is not.
      const far = timestampMax + BigInt(random.below(2));
      return random.chance(0.7)
        ? { timestamp_min: one, timestamp_max: far }
        : { timestamp_min: far, timestamp_max: other };
    }
    const swapped = other !== 0n && one > other && !random.chance(mix.badShare);
    return swapped
      ? { timestamp_min: other, timestamp_max: one }
      : { timestamp_min: one, timestamp_max: other };
  }

  /** @param found - About how many there are. */
  private limit(max: number, found: number): number {
    const { random, mix } = this;
    if (random.chance(mix.badShare / 4)) return 0;
    if (max >= 8189) {
      // Whatever 32 bits hold is a limit, and counts as the highest one from there on.
      if (random.chance(mix.wideShare)) return anyOf(random, highLimits);
      if (random.chance(0.1)) return Math.max(1, found + random.range(0, 2) - 1);
    }
    return Math.min(max, random.range(1, random.chance(0.5) ? 5 : 60));
  }
}

/** About as much as replies hold, and what is small if a part of it is left out. */
const highLimits = [2730, 2731, 8189, 8190, 0x1_0001, 0x2_0001, 0x100_0001, 2 ** 31, 2 ** 32 - 1];

function sameTwice(time: bigint): [bigint, bigint] {
  return [time, time];
}
