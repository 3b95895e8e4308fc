/**
 * The soak's process is on no test host. An *agent* is a process there that makes calls for it (agent-main.ts).
 *
 * Invariant: the channel to an agent is not on the test network, so no fault touches it.
 */
import { join } from "node:path";
import { RequestError } from "../../../src/client/index.ts";
import type { Host } from "../../support/hosts.ts";
import { Program } from "../program.ts";
import type { Watch } from "../watch.ts";
import type { Tasks } from "./agent-main.ts";

interface Answer {
  readonly id: number;
  readonly result?: unknown;
  readonly error?: Pick<RequestError, "code" | "outcome" | "message">;
}

export class Agent {
  private readonly program: Program;
  private readonly waiting = new Map<number, (answer: Answer) => void>();
  private nextId = 0;

  constructor(watch: Watch, logPath: string, host: Host) {
    // scripts/soak.mjs puts both bundles into one folder.
    const command = host.command([process.execPath, join(import.meta.dirname, "agent-main.mjs")]);
    const onMessage = (answer: Answer) => this.waiting.get(answer.id)?.(answer);
    this.program = new Program(watch, logPath, command, { onMessage });
  }

  async ask<Task extends keyof Tasks>(
    task: Task,
    ...args: Parameters<Tasks[Task]>
  ): Promise<Awaited<ReturnType<Tasks[Task]>>> {
    const id = this.nextId++;
    this.program.send([id, task, args]);
    const { result, error } = await new Promise<Answer>((resolve) => this.waiting.set(id, resolve));
    this.waiting.delete(id);
    if (error === undefined) return result as never;
    throw Object.assign(error.outcome ? new RequestError(error.code) : new Error(), error);
  }

  /** Its open calls end like those that time out: they may still execute. */
  async kill(): Promise<void> {
    await this.program.kill();
    const error = { code: "ERR_TIMEOUT", outcome: "unknown", message: "It was killed." } as const;
    for (const [id, settle] of this.waiting) settle({ id, error });
  }
}
