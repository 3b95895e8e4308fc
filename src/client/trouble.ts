/** Says why a session has no reply, for the messages of failed calls. Each text names the addresses concerned. */
import type { Link } from "./link.ts";

/** @param answers - Whether the replica behind a link without an error is known to be alive. */
function causeOf(link: Link, answers: boolean): string {
  return link.trouble || (answers ? "" : `${link.addressText} does not answer`);
}

/** Without a session. */
export function whyNoSession(links: readonly Link[], answers: (link: Link) => boolean): string {
  const causes = links.map((link) => causeOf(link, answers(link)));
  const answering = links.filter((link) => causes[link.index] === "");
  const parts = causes.filter((text) => text !== "");
  if (answering.length > 0) {
    const names = answering.map(({ addressText }) => addressText).join(" and ");
    const verbs = answering.length === 1 ? "answers, but knows" : "answer, but know";
    parts.push(`${names} ${verbs} no primary: are most replicas of the cluster running?`);
  }
  return parts.join("; ");
}

/** With a session. */
export function whyNoReply(
  links: readonly Link[],
  answers: (link: Link) => boolean,
  isFollower: (link: Link) => boolean,
): string {
  const stateOf = (link: Link): string =>
    isFollower(link)
      ? "answers, but is not the primary"
      : "is connected, but may be busy, full or without a quorum";
  return links
    .map((link) => causeOf(link, answers(link)) || `${link.addressText} ${stateOf(link)}`)
    .join("; ");
}

/** The replicas have said so. One that is down may be the one with room. */
export function whyDisksFull(
  links: readonly Link[],
  answers: (link: Link) => boolean,
  hasSession: boolean,
): string {
  const waits = hasSession ? "writes" : "new clients";
  const causes = links.map((link) => causeOf(link, answers(link))).filter((text) => text !== "");
  const full = `the cluster's disks are full, so ${waits} wait until you free some space`;
  return [full, ...causes].join("; ");
}

/** Between two sessions. */
export function whyEvicted(links: readonly Link[]): string {
  const names = links.map(({ addressText }) => addressText).join(", ");
  return `the cluster at ${names} evicted this client, which waits to reconnect: are there too many clients?`;
}
