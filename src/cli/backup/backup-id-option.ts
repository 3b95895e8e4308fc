/** `--backup-id`, for every command that reads a backup folder. */
import { text } from "../options.ts";

export const backupIdOption = text({
  help: "Which backup to read, if several were copied into the folder; 'backup status' lists them",
  valueName: "ID",
  defaultText: "the newest",
});
