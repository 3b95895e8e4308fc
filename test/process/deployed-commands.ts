/** The command lines of the files in deploy/, with a test's own variables, and one folder for all their paths. */
import { readFileSync } from "node:fs";
import { join } from "node:path";

export type Service = "start" | "backup" | "gateway" | "feed";
export type Platform = "systemd" | "Compose" | "Kubernetes";
type Variables = Readonly<Record<string, string>>;

export const deployed = (name: string): string =>
  readFileSync(join("deploy", name), "utf8").replaceAll("\\\n", "");

/** Fills in `${NAME}`, `${NAME:?}`, `${NAME:-default}` and `$(NAME)`. */
export function expand(text: string, variables: Variables): string {
  return text.replace(/\$[{(](\w+)(?::\?|:-([^}]*))?[})]/g, (_, name, initial) => {
    const value = variables[name] ?? initial;
    if (value === undefined) throw new Error(`${name} has no value`);
    return value;
  });
}

const inFolder = (folder: string) => (word: string) => word.replace(/(?<=^|=)\/.*\//, `${folder}/`);

export function imageCommand(folder: string): string[] {
  const words: string[] = JSON.parse(/^CMD (.*)/m.exec(deployed("Dockerfile"))![1]!);
  return words.map(inFolder(folder));
}

export function serviceCommand(
  platform: Platform,
  service: Service,
  folder: string,
  variables: Variables,
): string[] {
  return wordsIn(platform, service).map((word) => inFolder(folder)(expand(word, variables)));
}

function wordsIn(platform: Platform, service: Service): string[] {
  if (platform === "systemd") {
    const unit = deployed(service === "start" ? "pacioli.service" : `pacioli-${service}.service`);
    return /(?<=^ExecStart=.*pacioli\.mjs ).*/m.exec(unit)![0].split(/ +/);
  }
  const manifest = ["start", "backup"].includes(service) ? "kubernetes" : `kubernetes-${service}`;
  const text = deployed(`${platform === "Compose" ? "compose" : manifest}.yaml`);
  const [list] = new RegExp(`^ +- ${service}\\n( +[-#] .*\\n)+`, "m").exec(text)!;
  return list.match(/(?<=^ +- ).*/gm)!;
}
