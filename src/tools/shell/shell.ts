/**
 * The shell: reads lines, executes the completed statements in order, and prints the results. A text with a syntax
 * error is not executed at all. After a failed statement the rest of the text is skipped, unless `keepGoing` is set: a
 * refund must not follow a refused payment.
 */

import type { ExtendedClient } from "../../client/client.ts";
import { ErrorCodes, RequestError } from "../../core/request-error.ts";
import type { Terminal } from "../../formats/terminal/terminal.ts";
import { visible } from "../../formats/terminal/visible.ts";
import type { Zone } from "../../formats/zones.ts";
import type { Answer, Fields } from "./forms.ts";
import { helpText } from "./help.ts";
import {
  isExit,
  isShellWord,
  parseStatements,
  refuseCreating,
  refuseSlips,
  type Statement,
  StatementError,
} from "./parse.ts";
import { mistake, rowsAsJson, rowsAsTable, rowsForPeople } from "./print.ts";
import {
  type Place,
  progressText,
  refusalText,
  skippedText,
  usedUpIds,
  usedUpText,
} from "./report.ts";
import { endOfStatements, isBlank } from "./scan.ts";
import type { Screen } from "./screen.ts";
import { rowsAsTheirJson } from "./tigerbeetle-rows.ts";

/** Maximum length of a statement; anything longer is a mistake. Characters. */
const textMax = 16 * 1024 * 1024;

export interface ShellMode {
  /** Lines come from a file or a pipe. A failure is reported with its line and with how far the script got. */
  readonly script?: boolean;
  /** For times that name none. */
  readonly zone?: Zone | undefined;
  /** Continue after a statement fails. */
  readonly keepGoing?: boolean;
  /** If set, results are formatted for a person at this screen; otherwise for programs. */
  readonly screen?: Screen | null;
}

export class Shell {
  /** Statements and texts that could not be executed, or of which something was refused. */
  failures = 0;
  /** The user wants to exit, or the client is no longer usable. */
  ended = false;
  /** The lines of the unfinished statement, with their line endings, and their total length. */
  private rest: string[] = [];
  private restLength = 0;
  /** Where the unfinished statement began. */
  private restPlace: Place = { line: 1, shared: false };
  private lineCount = 0;
  /** Statements that were executed. */
  private done = 0;

  constructor(
    private readonly client: ExtendedClient,
    private readonly terminal: Terminal,
    private readonly json: boolean,
    private readonly mode: ShellMode = {},
  ) {}

  get failed(): boolean {
    return this.failures > 0;
  }

  /** Nothing further is to be executed. */
  get stopped(): boolean {
    return this.ended || (this.failed && this.mode.keepGoing !== true);
  }

  /** The lines before the present one, of the same statement. */
  get begun(): string {
    return this.rest.join("");
  }

  /** Handles one line, without its line ending. Resolves when the statements that it completes have run. */
  async line(line: string): Promise<void> {
    this.lineCount += 1;
    const fresh = this.rest.length === 0;
    const here = { line: this.lineCount, shared: false };
    if (fresh && isShellWord(line)) return this.execute(line, here);
    if (fresh && isBlank(line)) return;
    if (!fresh && isShellWord(line) && this.mode.script !== true) return this.interrupt(line);
    if (fresh) this.restPlace = here;
    const end = endOfStatements(line);
    const part = end === 0 ? `${line}\n` : line.slice(0, end);
    this.rest.push(part);
    this.restLength += part.length;
    if (this.restLength > textMax) {
      this.drop();
      this.fail(`${this.where(here)}a statement must be shorter than ${textMax} characters.\n`);
      this.tell(this.restPlace);
      return;
    }
    if (end === 0) return;
    const text = this.begun;
    const place = this.restPlace;
    const after = line.slice(end);
    this.drop();
    if (!isBlank(after)) {
      this.rest.push(`${after.trimStart()}\n`);
      this.restLength = after.length;
      this.restPlace = { line: this.lineCount, shared: true };
    }
    await this.execute(text, place);
  }

  /** Handles a shell command inside a statement: the user forgot a semicolon and may think the statement ran. */
  private interrupt(word: string): void {
    if (!isExit(word)) this.terminal.out(helpText(this.width));
    this.terminal.error(
      "The unfinished statement has no semicolon and was not executed: type ; to execute it, " +
        "or press Ctrl-C to drop it.\n",
    );
  }

  private get width(): number {
    return this.mode.screen?.width ?? 80;
  }

  /** Forgets the statement that was begun. */
  drop(): void {
    this.rest = [];
    this.restLength = 0;
  }

  /**
   * Ends the input, and executes the unfinished statement as if it were complete.
   * @param cut - The input may be truncated, so the unfinished statement must not create anything.
   */
  async finish(cut = false): Promise<void> {
    const text = this.begun;
    this.drop();
    if (text.trim() !== "") await this.execute(text, this.restPlace, cut);
  }

  /** Ends a script whose next lines cannot be read. If it ran again from its start, it could book twice. */
  breakOff(reason: string): void {
    const next = { line: this.lineCount + 1, shared: false };
    const place = this.rest.length === 0 ? next : this.restPlace;
    this.fail(`${reason}\n`);
    if (this.lineCount > 0) this.terminal.error(progressText(place, this.done, [], []));
  }

  /** Stops waiting for the request in flight. It fails, and the shell ends. */
  abandon(): void {
    this.client.destroy();
  }

  /** Executes complete statements. @param place - Where the text begins. */
  async execute(
    text: string,
    place: Place = { line: 1, shared: false },
    cut = false,
  ): Promise<void> {
    let statements: readonly Statement[];
    try {
      statements = parseStatements(text, {
        zone: this.mode.zone,
        warn: (doubt) => this.terminal.error(`${this.where(place)}${doubt}.\n`),
      });
      refuseSlips(statements);
      if (cut) refuseCreating(statements, text.trimEnd().length);
    } catch (error) {
      if (!(error instanceof StatementError)) throw error;
      this.fail(mistake(text, error, this.where(placeIn(text, error.offset, place))));
      this.tell(place);
      return;
    }
    for (const [index, statement] of statements.entries()) {
      const failure = await this.run(statement);
      if (failure === null) {
        this.done += 1;
      } else {
        const at = placeIn(text, statement.offset, place);
        const left = statements.length - index - 1;
        // The table has shown already what was refused.
        const silent = failure.shown && this.mode.script !== true && left === 0;
        this.fail(silent ? "" : `${this.where(at)}${failure.text}\n`);
        const willTell = this.mode.script === true && this.mode.keepGoing !== true;
        if (willTell) this.tell(at, failure);
        else if (failure.usedUp.length > 0) this.terminal.error(usedUpText(failure.usedUp));
        if (this.mode.keepGoing !== true) {
          if (!willTell && left > 0) this.terminal.error(skippedText(left));
          return;
        }
      }
      if (this.ended) return;
    }
  }

  /** Resolves with the failure, or null. */
  private async run({ operation, form, objects }: Statement): Promise<Failure | null> {
    if (form === null) {
      if (operation === "help") this.terminal.out(helpText(this.width));
      else this.ended = true;
      return null;
    }
    /** The shell generates ids for these, so the user does not know them. */
    const nameless = objects.filter((fields) => !fields.has("id"));
    let answer: Answer;
    try {
      answer = await form.run(this.client, objects);
    } catch (error) {
      if (!(error instanceof RequestError)) throw error;
      this.ended ||= endsClient.has(error.code);
      const given = nameless.filter((fields) => fields.has("id"));
      return { text: explain(error, given), shown: false, again: [], usedUp: [] };
    }
    const { rows, refused } = answer;
    const { screen } = this.mode;
    if (this.terminal.asTigerBeetle && !this.json) {
      // Their shell fails on an empty answer, and continues after a refused event.
      this.terminal.out(rowsAsTheirJson(operation, rows));
      return rows.length > 0
        ? null
        : { text: "nothing was found.", shown: false, again: [], usedUp: [] };
    }
    if (this.json) this.terminal.out(rowsAsJson(rows));
    else if (screen) await screen.show(rowsForPeople(rows, screen.width));
    else this.terminal.out(rowsAsTable(rows));
    if (refused === 0) return null;
    const again = objects.filter(
      (fields, index) => nameless.includes(fields) && rows[index]!["status"] === "created",
    );
    // Events whose id the shell generated get a new id next time.
    const written = rows.filter((_, index) => !nameless.includes(objects[index]!));
    const usedUp = usedUpIds(written);
    return { text: refusalText(operation, rows), shown: true, again, usedUp };
  }

  /** The prefix of a message: the line number in a script. */
  private where({ line }: Place): string {
    return this.mode.script ? `line ${line}: ` : "";
  }

  /** Reports how far a script got. */
  private tell(place: Place, { again, usedUp }: Leftovers = { again: [], usedUp: [] }): void {
    if (!this.mode.script || this.mode.keepGoing) return;
    this.terminal.error(progressText(place, this.done, again, usedUp));
  }

  private fail(text: string): void {
    this.failures += 1;
    if (text !== "") this.terminal.error(visible(text));
  }
}

/** What the user needs to know before repeating a failed statement. */
interface Leftovers {
  /** Events that were created, and would be created once more if the statement was repeated. */
  readonly again: readonly Fields[];
  /** Ids in the statement that are used up. */
  readonly usedUp: readonly string[];
}

interface Failure extends Leftovers {
  readonly text: string;
  /** The printed result already shows the failure. */
  readonly shown: boolean;
}

/** @param begin - Place of the text's first character. */
function placeIn(text: string, offset: number, begin: Place): Place {
  const before = text.slice(0, offset);
  const lines = before.split("\n");
  const onLine = !isBlank(lines.at(-1)!);
  return {
    line: begin.line + lines.length - 1,
    shared: onLine || (lines.length === 1 && begin.shared),
  };
}

/** After these no further call can succeed. */
const endsClient: ReadonlySet<string> = new Set([
  ErrorCodes.ERR_CLIENT_CLOSED,
  ErrorCodes.ERR_CLIENT_EVICTED,
  ErrorCodes.ERR_CLIENT_RELEASE_TOO_HIGH,
  ErrorCodes.ERR_CLIENT_RELEASE_TOO_LOW,
]);

/** @param given - Objects whose ids the shell generated, so the user does not know them. */
function explain({ message, outcome }: RequestError, given: readonly Fields[]): string {
  if (outcome === "none") return message;
  const advice = "The request may have been executed: repeat it with the same ids to find out.";
  if (given.length === 0) return `${message} ${advice}`;
  const ids = given.map((fields) => `id=${fields.wide("id")}`).join(", ");
  return `${message} ${advice} Events without an id were sent with ${ids}, in that order.`;
}
