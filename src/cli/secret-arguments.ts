/**
 * Keeps secrets on the command line out of the process list, where every user of the machine could read them. It works
 * on the raw arguments, so that it covers every command, and acts before any of them can wait for something.
 */
import { CommandError } from "./command-error.ts";

const secretOption = /^--(token|password)(=|$)/;
const urlWithSecret =
  /:\/\/([^/]*:.*@|.*[?&](?!sslkey=)[\w-]*(password|token|secret|key|sig|signature)=)/is;
/** Receivers name their secrets freely, as in `?code=`, so any login or query counts. */
const webhookWithSecret = /^(--to=)?\s*https?:\/\/([^/]*@|.*\?)/is;

/** Any URL counts, because the path of a webhook may be its secret. */
export function hideSecrets(args: readonly string[]): void {
  if (!args.some((arg) => secretOption.test(arg) || arg.includes("://"))) return;
  // The title overwrites all arguments. The first is the command.
  process.title = `pacioli ${args[0]}`;
}

/** npm and its shell repeat the arguments for as long as the command runs, and it cannot hide theirs. @throws {CommandError} */
export function refuseSecretsThroughNpm(
  args: readonly string[],
  environment: NodeJS.ProcessEnv = process.env,
): void {
  const { npm_lifecycle_event: event, npm_lifecycle_script: script = "" } = environment;
  if (event !== "pacioli" && !(event === "npx" && /^["']?pacioli["']?$/.test(script))) return;
  const refusal = (what: string, instead: string): CommandError =>
    new CommandError(`npm and npx show ${what} to every user in the process list; ${instead}.`);
  for (const arg of args) {
    const option = secretOption.exec(arg)?.[1];
    if (option !== undefined) throw refusal(`--${option}`, `use --${option}-file`);
    if (args[0] === "feed" && (urlWithSecret.test(arg) || webhookWithSecret.test(arg)))
      throw refusal("the secret in --to", "put the URL into PACIOLI_FEED_TO");
  }
}
