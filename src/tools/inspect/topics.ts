/** The topics of `inspect`. They are separate from the implementation, which loads many modules. */
export const inspectTopics = [
  "superblock",
  "wal",
  "replies",
  "grid",
  "tables",
  "integrity",
] as const;
export type InspectTopic = (typeof inspectTopics)[number] | "summary";
