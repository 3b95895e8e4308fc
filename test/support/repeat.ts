/**
 * The only way for a test to try again. Repeating until a test passes would hide a fault that shows only sometimes.
 * So a run is repeated only if the test has observed what disturbed it, at most three times, and each repeat is printed.
 */

/** Its message says what was observed, such as a new view or a deadline that has passed. */
export class Disturbed extends Error {
  override name = "Disturbed";
}

const repeatsMax = 3;

/**
 * Any other error fails at once, and so does a fourth disturbance.
 * @param run - Gets the number of runs before it, so that it can allow more time.
 */
export async function repeatIfDisturbed<T>(run: (repeats: number) => Promise<T>): Promise<T> {
  for (let repeats = 0; ; repeats += 1) {
    try {
      return await run(repeats);
    } catch (error) {
      if (!(error instanceof Disturbed) || repeats === repeatsMax) throw error;
      console.log(`repeat ${repeats + 1} of ${repeatsMax} after a disturbance: ${error.message}`);
    }
  }
}
