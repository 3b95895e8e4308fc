// The TLS sessions under the sanitizers: two of them talk through buffers of every awkward size, get damaged records,
// and are called with spoiled arguments.
import "reflect-metadata";
import assert from "node:assert/strict";
import { X509CertificateGenerator } from "@peculiar/x509";

const suites = "TLS_AES_256_GCM_SHA384";
const none = new Uint8Array(0);
const [handshake, open, ended, failed] = [0, 1, 2, 3];
const stateOf = (outcome) => outcome & 3;
const countOf = (outcome) => outcome >>> 4;

/** A self-signed certificate, which is also its own authority. */
async function identity() {
  const algorithm = { name: "ECDSA", namedCurve: "P-256", hash: "SHA-256" };
  const keys = await crypto.subtle.generateKey(algorithm, true, ["sign", "verify"]);
  const certificate = await X509CertificateGenerator.createSelfSigned({
    name: "CN=smoke",
    notBefore: new Date(Date.now() - 3_600_000),
    signingAlgorithm: algorithm,
    keys,
  });
  const key = new Uint8Array(await crypto.subtle.exportKey("pkcs8", keys.privateKey));
  return { cert: new Uint8Array(certificate.rawData), key };
}

export async function tls({ tls: calls }) {
  const [{ cert, key }, other] = [await identity(), await identity()];
  const context = calls.context([cert], [cert], key, suites, false);

  /** Everything that the session has to send, taken out `room` bytes at a time. */
  function output(session, plaintext, room) {
    const parts = [];
    for (let source = plaintext, outcome = 8; (outcome & 8) !== 0; source = none) {
      const target = new Uint8Array(room);
      outcome = calls.encrypt(session, source, 0, source.length, target, 0, room);
      parts.push(target.subarray(0, countOf(outcome)));
    }
    return Buffer.concat(parts);
  }

  function input(session, bytes, room) {
    const parts = [];
    let outcome = 0;
    for (let at = 0; at < bytes.length || (outcome & 4) !== 0;) {
      const size = (outcome & 4) !== 0 ? 0 : 5 + bytes.readUInt16BE(at + 3);
      const target = new Uint8Array(room);
      outcome = calls.decrypt(session, bytes, at, size, target, 0, room);
      parts.push(target.subarray(0, countOf(outcome)));
      at += size;
    }
    return { state: stateOf(outcome), plaintext: Buffer.concat(parts) };
  }

  function pair(clientContext, room) {
    const client = calls.open(clientContext, true, "smoke");
    const server = calls.open(context, false, "");
    assert.equal(stateOf(calls.decrypt(client, none, 0, 0, none, 0, 0)), handshake);
    input(server, output(client, none, room), 0);
    input(client, output(server, none, room), 0);
    return { client, server, state: input(server, output(client, none, room), 0).state };
  }

  for (const room of [7, 16_384, 100_000]) {
    const { client, server, state } = pair(context, room);
    assert.equal(state, open);
    assert.deepEqual(new Uint8Array(calls.certificate(server)), cert);
    const text = Buffer.from(crypto.getRandomValues(new Uint8Array(20_000)));
    calls.updateKeys(client);
    assert.deepEqual(input(server, output(client, text, room), room).plaintext, text);
    calls.shutDown(client);
    assert.equal(input(server, output(client, none, room), room).state, ended);
    const answer = output(server, text, room);
    answer[answer.length - 1] ^= 1;
    assert.equal(input(client, answer, room).state, failed);
    assert.match(calls.reason(client), /bad record mac/);
    calls.close(client);
    assert.throws(() => calls.close(client));
    // The server is left for the end of the process.
  }

  const refused = pair(calls.context([cert], [other.cert], other.key, suites, true), 1000);
  globalThis.gc(); // A session outlives its context.
  assert.equal(refused.state, failed);
  assert.equal(calls.certificate(refused.server), null);
  assert.equal(input(refused.client, output(refused.server, none, 1000), 10).state, failed);

  assert.equal(calls.open(calls.context([], [], none, suites, false), true, ""), -1);
  assert.equal(calls.open(context, true, "x".repeat(300)), -1);
  for (const given of [
    [[key], [cert], key, suites],
    [[cert], [cert, key], key, suites],
    [[cert], [cert], cert, suites],
    [[cert], [cert], other.key, suites],
    [[cert], [cert], key, "no suite"],
  ]) {
    assert.equal(typeof calls.context(...given, false), "string");
  }
  assert.throws(() => calls.context([null], [cert], key, suites, false));
  assert.throws(() => calls.context([cert], [cert], none, suites, false));
  assert.throws(() => calls.open({}, false, ""));

  const bytes = new Uint8Array(64);
  const good = [calls.open(context, false, ""), bytes, 0, 64, bytes, 0, 64];
  for (const call of [calls.decrypt, calls.encrypt]) {
    assert.throws(() => call(...good.slice(1)));
    for (const index of good.keys()) {
      for (const spoiled of [-1, 65, 0.5, 2 ** 53, null, new Uint16Array(64)]) {
        assert.throws(() => call(...good.with(index, spoiled)));
      }
    }
  }
}
