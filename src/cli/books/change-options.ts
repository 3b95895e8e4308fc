/** The options of the actions that post an entry, lock a period or update an account. */
import { choice, flag, text, texts } from "../options.ts";

export const changeOptions = {
  debit: texts({ help: "The account to debit; repeat it for more lines", valueName: "NAME" }),
  credit: texts({ help: "The account to credit; repeat it for more lines", valueName: "NAME" }),
  amount: texts({ help: "An amount, such as 12.50 or '12.50 USD'", valueName: "AMOUNT" }),
  date: text({ help: "The effective date", valueName: "DATE", defaultText: "today" }),
  memo: text({ help: "What the entry is for" }),
  key: text({ help: "The key of the new entry; a part needs one", valueName: "KEY" }),
  action: choice(["capture", "release", "capture-part", "release-part", "increase"], {
    help: "What to do with the hold",
  }),
  by: text({ help: "The poster to record, unless the server knows you", valueName: "NAME" }),
  reopen: flag("Move the lock back to an earlier day"),
  title: text({ help: "The account's title in reports" }),
  min: texts({
    help: "The least available balance: 0 in all currencies, or '-20.00 USD' in one; may be repeated",
    valueName: "AMOUNT",
  }),
  max: texts({ help: "The greatest balance, written like --min", valueName: "AMOUNT" }),
  "shared-min": texts({
    help: "Like --min, for the sum of a branch in the chart's shared",
    valueName: "AMOUNT",
  }),
  "shared-max": texts({ help: "Like --max, for that sum", valueName: "AMOUNT" }),
  frozen: choice(["on", "off"], { help: "Let no money move at or below this name" }),
  "frozen-below": choice(["on", "off"], { help: "A second such freeze, which is lifted apart" }),
  "if-version": text({
    help: "Refuse unless the settings still have this version, which 'books account' shows",
    valueName: "VERSION",
  }),
  unset: texts({
    help: "Remove the title or tag:NAME, or return min, max, shared-min or shared-max to the chart's; may be repeated",
    valueName: "SETTING",
  }),
} as const;
