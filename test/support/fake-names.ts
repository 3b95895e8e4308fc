/** Name servers that answer when the test says so. */
import { Names } from "../../src/dial/names.ts";

export class FakeNames extends Names {
  constructor(
    readonly asked: string[] = [],
    private readonly waiting: ((hosts: readonly string[], code: string) => void)[] = [],
  ) {
    super((name, onDone) => {
      asked.push(name);
      waiting.push(onDone);
    });
  }

  /** Ends the oldest lookup. Without addresses, it fails. */
  answer(...hosts: string[]): void {
    this.waiting.shift()!(hosts, hosts.length === 0 ? "EAI_AGAIN" : "");
  }
}
