// The name server of the test hosts (hosts.ts). It answers questions for A and AAAA records over UDP (RFC 1035), from a
// JSON file that it reads for each question. It never asks another server.
// Usage: node name-server.mjs ADDRESS FILE
import { createSocket } from "node:dgram";
import { readFileSync } from "node:fs";
import { isIP, isIPv6 } from "node:net";

const [address, file] = process.argv.slice(2);
const headerSize = 12;
const familyOfType = { 1: 4, 28: 6 };

function bytesOf(ip) {
  if (!isIPv6(ip)) return ip.split(".").map(Number);
  const [head, tail = ""] = ip
    .split("::")
    .map((half) => half.replace(/(\w+):?/g, (_, group) => group.padStart(4, "0")));
  return [...Buffer.from(head + tail.padStart(32 - head.length, "0"), "hex")];
}

const socket = createSocket(isIPv6(address) ? "udp6" : "udp4");
socket.on("message", (question, from) => {
  const labels = [];
  let at = headerSize;
  for (; question[at] > 0; at += question[at] + 1)
    labels.push(question.toString("latin1", at + 1, at + 1 + question[at]));
  const type = question.readUInt16BE(at + 1);
  const known = JSON.parse(readFileSync(file, "utf8"))[labels.join(".").toLowerCase()] ?? [];
  const found = known.filter((ip) => isIP(ip) === familyOfType[type]).map(bytesOf);
  // An authoritative answer, or "no such name".
  const flags = [0x85, known.length > 0 ? 0x80 : 0x83];
  const header = [question[0], question[1], ...flags, 0, 1, 0, found.length, 0, 0, 0, 0];
  // Each record points to the name in the question, and must not be cached.
  const start = [0xc0, headerSize, 0, type, 0, 1, 0, 0, 0, 0];
  const records = found.flatMap((bytes) => [...start, 0, bytes.length, ...bytes]);
  const answer = Buffer.from([...header, ...question.subarray(headerSize, at + 5), ...records]);
  socket.send(answer, from.port, from.address);
});
socket.bind(53, address, () => console.log("listening"));
