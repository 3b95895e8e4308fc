/** What `version`, `status` and the opening of a file say about a missing addon. */
import { addonAbsence, isAddonSwitchedOff } from "./addon.ts";

export const addonCost = "writes take several times as much CPU time";
export const addonRemedy =
  "install a C++ compiler, and run 'node scripts/build-addon.mjs' in node_modules/pacioli, or in the clone";

/** The reason, the cost and the remedy; null if the addon is loaded. */
export function addonAdvice(): string | null {
  const absence = addonAbsence();
  if (absence === null) return null;
  const remedy = isAddonSwitchedOff() ? "unset that variable" : addonRemedy;
  return `missing (${absence}), so ${addonCost}; ${remedy}`;
}

let hasWarned = false;

/** A warning for the first caller only, and for none if the user has switched the addon off. */
export function takeAddonWarning(): string | null {
  const advice = hasWarned || isAddonSwitchedOff() ? null : addonAdvice();
  hasWarned = true;
  return advice === null ? null : `the native addon is ${advice}`;
}
