/** The timeline of one seed: listens while it runs, and writes the page afterwards. */
import { writeOutput } from "../output-file.ts";
import type { SeedFailure, SeedReport } from "../seed-run.ts";
import { type Simulation, SimulationFailure } from "../simulation.ts";
import { clusterSize, listen } from "./listen.ts";
import { timelinePage } from "./page.ts";
import { TimelineRecorder } from "./recorder.ts";

export class SeedTimeline {
  private recorder: TimelineRecorder | null = null;

  /** For `runSeed`. */
  readonly watch = (simulation: Simulation): void => {
    this.recorder = new TimelineRecorder(clusterSize(simulation));
    listen(simulation, this.recorder);
  };

  /**
   * @param command - Repeats the run.
   * @returns One sentence: where the page is, or why there is none.
   */
  async write(
    path: string,
    seed: bigint,
    report: SeedReport,
    command: string,
  ): Promise<{ readonly written: boolean; readonly text: string }> {
    const failure = report.failure === null ? null : reasonOf(report.failure);
    if (this.recorder === null) {
      return { written: false, text: `there is no timeline: ${failure ?? "the seed did not run"}` };
    }
    const endUs = report.simulatedUs;
    const data = this.recorder.finish({ seed: String(seed), failure, command, endUs });
    const page = await timelinePage(data);
    try {
      writeOutput(path, Buffer.from(page));
    } catch (error) {
      const reason = error instanceof Error ? error.message : String(error);
      return { written: false, text: `the timeline cannot be written to '${path}': ${reason}` };
    }
    return { written: true, text: `the timeline is in '${path}': open it in a browser` };
  }
}

/** What the checkers say is a sentence; other errors are those of the code under test. */
function reasonOf({ name, message }: SeedFailure): string {
  return name === SimulationFailure.name ? message : `${name}: ${message}`;
}
