/**
 * An S3 bucket for tests: SeaweedFS from scripts/download.mjs. Every listener is on loopback or in a temporary folder,
 * and its telemetry is off.
 */
import { spawn } from "node:child_process";
import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { projectRoot } from "../../src/service/project-root.ts";
import { endOf } from "../support/children.ts";
import { freePorts } from "../support/ports.ts";
import { killAtCleanUp, temporaryFolder } from "../support/processes/server.ts";

/** Has `rclone` and `weed`. */
export const programs = join(projectRoot, "build", "off-site", "bin");

const [accessKey, secretKey] = ["test-key", "test-secret"];

/** Returns at once; the store answers a few seconds later. It has no bucket yet, and ends at `cleanUp`. */
export async function startStore() {
  const weed = join(programs, "weed");
  if (!existsSync(weed))
    throw new Error(`${weed} is missing: run 'node scripts/download.mjs off-site'`);
  const folder = temporaryFolder();
  const identity = { name: "test", credentials: [{ accessKey, secretKey }], actions: ["Admin"] };
  writeFileSync(join(folder, "s3.json"), JSON.stringify({ identities: [identity] }));
  const listeners = ["s3", "master", "volume", "filer"].flatMap((part) => [
    `${part}.port`,
    `${part}.port.grpc`,
  ]);
  const ports = await freePorts(listeners.length);
  const child = spawn(
    weed,
    [
      "server",
      "-ip=127.0.0.1",
      "-ip.bind=127.0.0.1",
      "-master.telemetry=false",
      "-master.volumeSizeLimitMB=64",
      "-volume.max=32",
      `-dir=${folder}`,
      `-filer.localSocket=${join(folder, "filer.sock")}`,
      "-s3",
      "-s3.config=s3.json",
      "-s3.port.iceberg=0",
      `-s3.localSocket=${join(folder, "s3.sock")}`,
      ...listeners.map((name, index) => `-${name}=${ports[index]}`),
    ],
    { cwd: folder, env: { HOME: folder, TMPDIR: folder }, stdio: ["ignore", "ignore", "pipe"] },
  );
  killAtCleanUp(child);
  let log = "";
  child.stderr.on("data", (chunk) => {
    log = (log + chunk).slice(-8192);
  });
  return {
    /** As docs/operating/backup.md names them. With a key, rclone asks no metadata service for one. */
    variables: {
      S3_ENDPOINT: `http://127.0.0.1:${ports[0]}`,
      S3_REGION: "us-east-1",
      S3_KEY_ID: accessKey,
      S3_SECRET: secretKey,
      AWS_EC2_METADATA_DISABLED: "true",
    },
    checkRuns(): void {
      if (endOf(child) !== null) throw new Error(`SeaweedFS has ended: ${log}`);
    },
  };
}
