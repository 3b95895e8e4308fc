/**
 * The one way to give up the default that no machine gets in without a credential, and that no secret crosses a network
 * in the clear. Releases before 0.7.0 reject the option but ignore the variable, so an operator can set that in advance.
 *
 * Invariant: only the option, or the variable with the value 1, opens anything.
 */
import { flag, type Option } from "./options.ts";

export const insecureVariable = "PACIOLI_INSECURE";

/** Ends a refusal, after the secure way: "…; add --tls-ca, or " + this. */
export const insecureAdvice = `on a network that you trust, add --insecure or set ${insecureVariable}=1`;

/** @param allows - What the option allows in this command, as the start of its help. */
export function insecureOption(allows: string): Option<boolean> {
  return flag(`${allows}. ${insecureVariable}=1 does the same`);
}

export function isInsecure(
  values: { readonly insecure: boolean },
  environment: NodeJS.ProcessEnv = process.env,
): boolean {
  return values.insecure || environment[insecureVariable] === "1";
}
