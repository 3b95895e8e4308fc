/**
 * Lets a list of open holds pass those that have ended. The list skips by the newest census that is not after its moment.
 * Its steps that find nothing pay for a survey, which yields a newer census. So a list with little to skip never waits
 * for a survey, and any other costs about as much as the survey.
 *
 * Invariant: all of this is in memory and decides only where a page ends. Replicas may differ, and a start has none of it.
 */
import type { Work } from "./disk.ts";
import type { HoldCensus } from "./hold-census.ts";
import { HoldSurvey } from "./hold-survey.ts";
import type { Page } from "./page.ts";
import type { BookParts } from "./parts.ts";
import type { LoadedRecords } from "./records.ts";

/** Earlier ones serve the later pages of lists that began before the newest. */
const censusesMax = 4;
/** The work of a survey for each wasted step: of a list without a census, and of one whose census is behind. */
const firstWork = 8;
const renewalWork = 2;
/** A survey reads all records since its moment. So many cells always count as few, and so does this share of all. */
const recentCells = 2 ** 17;
const recentShare = 1 / 8;

export class OpenHolds {
  private readonly censuses: HoldCensus[] = [];
  private readonly survey: HoldSurvey;
  /** Of the list in progress. */
  private census: HoldCensus | null = null;

  constructor(
    private readonly parts: BookParts,
    private readonly page: Page,
    spare: LoadedRecords,
  ) {
    this.survey = new HoldSurvey(parts, page, spare);
  }

  begin(): this {
    this.census = null;
    for (const census of this.censuses) {
      if (census.cells <= this.page.cells && census.cells >= (this.census?.cells ?? 0))
        this.census = census;
    }
    return this;
  }

  skip(): boolean {
    return this.census?.skip(this.page) ?? false;
  }

  /** Between two chunks of a list. @param wasted - The steps of the last one that led to no open hold. */
  *learn(wasted: number): Work {
    const { page, survey, censuses } = this;
    if (this.census?.cells === page.cells) return;
    const since = this.parts.disk.books.cells.count - page.cells;
    const isRecent = since <= recentCells + recentShare * page.cells;
    // One that was left long ago would have too many records to read.
    if (survey.census === null || survey.census.cells + recentCells < page.cells) {
      if (!isRecent) return;
      survey.begin();
    } else if (survey.census.cells > page.cells) {
      return;
    }
    const census = yield* survey.advance(wasted * (this.census === null ? firstWork : renewalWork));
    if (census === null) return;
    if (censuses.push(census) > censusesMax) censuses.shift();
    this.begin();
  }
}
