import { UserError } from "../core/user-error.ts";

/** A `UserError` of the command line itself: the command prints `message` and exits with 1. Libraries never throw it. */
export class CommandError extends UserError {
  override name = "CommandError";
}
