/** The steps of a life. To add one, add a row, and its situations to ../situations.ts. */
import { backupStep } from "./backup.ts";
import { booksStep, raiseStep, shareStep } from "./grow.ts";
import { importStep } from "./import.ts";
import { moveStep } from "./move.ts";
import { resizeStep } from "./resize.ts";
import { copyStep, restoreStep } from "./restore.ts";
import { resubmitStep } from "./resubmit.ts";
import type { Step } from "./step.ts";
import { payrollStep, undoStep } from "./undo.ts";

export const steps: readonly Step[] = [
  backupStep,
  restoreStep,
  copyStep,
  undoStep,
  payrollStep,
  resizeStep,
  importStep,
  resubmitStep,
  moveStep,
  raiseStep,
  booksStep,
  shareStep,
];
