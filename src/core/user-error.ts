/**
 * A failure that the input or the environment caused, and the user can correct. `message` is one sentence that says
 * what to do. A front end shows it without a stack.
 */
export class UserError extends Error {
  override name = "UserError";
}
