/** Who gets a TLS socket, on which channel, and what each side learns about a refusal. */
import "reflect-metadata";
import { generateKeyPairSync, KeyObject, webcrypto } from "node:crypto";
import { once } from "node:events";
import * as net from "node:net";
import * as tls from "node:tls";
import { X509CertificateGenerator } from "@peculiar/x509";
import { describe, expect, test } from "vitest";
import { openTlsSocket, tlsClientOf } from "../../../src/client/tls-socket.ts";
import { Errno } from "../../../src/io/io.ts";
import { peerServerName } from "../../../src/wire/credentials.ts";
import { type Issued, makeAuthority } from "../../support/certificates.ts";
import { fillPattern, matches } from "../drive.ts";
import { clientHello } from "./raw-client.ts";
import {
  alice,
  clientsCa,
  credentials,
  ending,
  host,
  replicasCa,
  type Stack,
  stacks,
  withServer,
} from "./setup.ts";

const dayMs = 24 * 60 * 60 * 1000;
const stranger = await makeAuthority("Stranger");
const impostor = await makeAuthority("Clients");
const department = await clientsCa.intermediate("Department");
const untrusted = "its certificate is not from a trusted CA";
const wrongPurpose = "its certificate is not meant for this side of a connection";
const anyName = { checkServerIdentity: () => undefined };
const asReplica = { servername: peerServerName, ...anyName };
const name = "someone";

const refused: readonly (readonly [string, tls.ConnectionOptions, string, RegExp])[] = [
  ["no certificate", {}, "it sent no certificate", /CERTIFICATE_REQUIRED/],
  ["another CA", await stranger.issue({ name }), untrusted, /UNKNOWN_CA/],
  ["a CA of the same name", await impostor.issue({ name }), untrusted, /UNKNOWN_CA|DECRYPT_ERROR/],
  ["a self-made CA in its chain", await chainedTo(stranger), untrusted, /UNKNOWN_CA/],
  ["the replicas' CA", await replicasCa.replica(1), untrusted, /UNKNOWN_CA/],
  [
    "the clients' CA on the replicas' channel",
    { ...(await clientsCa.replica(1)), ...asReplica, ca: replicasCa.ca },
    untrusted,
    /UNKNOWN_CA/,
  ],
  [
    "an expired certificate",
    await clientsCa.issue({ name, notAfter: new Date(Date.now() - dayMs) }),
    "its certificate has expired",
    /CERTIFICATE_EXPIRED/,
  ],
  [
    "a certificate from the future",
    await clientsCa.issue({ name, notBefore: new Date(Date.now() + dayMs) }),
    "its certificate is not yet valid",
    /BAD_CERTIFICATE/,
  ],
  [
    "a server's certificate",
    await clientsCa.issue({ name, usage: "server" }),
    wrongPurpose,
    /UNSUPPORTED_CERTIFICATE/,
  ],
  [
    "TLS 1.2",
    { ...alice, maxVersion: "TLSv1.2" },
    "it does not support TLS 1.3",
    /alert protocol version/,
  ],
];

const longChain = { ...alice, cert: alice.cert + stranger.ca.repeat(50) };

async function chainedTo(authority: typeof stranger): Promise<tls.ConnectionOptions> {
  const { cert, key } = await authority.issue({ name: "someone" });
  return { cert: cert + authority.ca, key };
}

/** The project's own certificates all have P-256 keys. */
async function selfSigned(name: string, modulusLength = 0): Promise<Issued> {
  const algorithm = {
    name,
    modulusLength,
    publicExponent: Uint8Array.of(1, 0, 1),
    hash: "SHA-256",
  };
  const keys = await webcrypto.subtle.generateKey(algorithm, true, ["sign", "verify"]);
  const certificate = await X509CertificateGenerator.createSelfSigned({
    name: `CN=${name} ${modulusLength}`,
    notBefore: new Date(Date.now() - dayMs),
    signingAlgorithm: algorithm,
    keys,
  });
  const key = KeyObject.from(keys.privateKey).export({ type: "pkcs8", format: "pem" });
  return { cert: `${certificate.toString("pem")}\n`, key: String(key) };
}

const edwards = await selfSigned("Ed25519");
const longRsa = await selfSigned("RSASSA-PKCS1-v1_5", 2048);
const shortRsa = await selfSigned("RSASSA-PKCS1-v1_5", 1024);

/** Two backends in one process must not both wait in a ring. */
const beside = (stack: Stack): Stack => ({ ...stack, backend: "portable" });

test("our client refuses a server's short key", async () => {
  const weak = tls.createServer({ ...shortRsa, ciphers: "HIGH:@SECLEVEL=0" });
  await once(weak.listen(0, host), "listening");
  const { port } = weak.address() as net.AddressInfo;
  const socket = openTlsSocket(host, port, tlsClientOf({ ca: shortRsa.cert }), 600_000, () => {});
  expect((await ending(socket)).code).toMatch(/too weak/);
  weak.close();
});

describe.each(stacks)("$name", (stack) => {
  test.each(refused)("refuses a client with %s", (_, options, reason, alert) =>
    withServer(stack, async (server) => {
      const client = server.tls({ ca: clientsCa.ca, ...options });
      // As our client does. Closing with this unread would reset the connection.
      client.write("hello");
      const { bytes, code } = await ending(client);
      expect(bytes.length).toBe(0);
      if (stack.native) expect(code).toMatch(alert);
      expect(await server.reasons(1)).toEqual([reason]);
      expect(server.failures[0]).toMatchObject({ dialled: false, address: /^127\.0\.0\.1:\d+$/ });
      await server.expectServes();
      expect(server.failures.length).toBe(1);
    }),
  );

  test("refuses a key exchange that would hold up the server", () =>
    withServer(stack, async (server) => {
      await ending(server.tls({ ...alice, ecdhCurve: "ffdhe2048" }));
      expect(await server.reasons(1)).toEqual(["it has no cipher in common with us"]);
      // The first share is of no use, so the server asks for another.
      await server.expectServes({ ...alice, ecdhCurve: "P-521:P-256" });
    }));

  test("node:tls, which verifies all of a chain, takes only a short one", () =>
    withServer(stack, async (server) => {
      if (stack.native) {
        await server.expectServes(longChain);
        return;
      }
      await ending(server.tls(longChain));
      expect(await server.reasons(1)).toEqual(["its handshake is too large"]);
    }));

  test("tells the channel, the certificate and the address", () =>
    withServer(stack, async (server) => {
      const client = server.sockets.peerOf(await server.expectServes());
      expect(client.channel).toBe("clients");
      expect(client.certificate?.subject).toBe("CN=alice");
      expect(client.address).toMatch(/^127\.0\.0\.1:\d+$/);
      const options = { ...(await replicasCa.replica(2)), ...asReplica, ca: replicasCa.ca };
      const replica = server.sockets.peerOf(await server.expectServes(options));
      expect(replica.channel).toBe("replicas");
      expect(replica.certificate?.subjectAltName).toContain("pacioli-replica-2");
    }));

  test("without a CA, clients have no certificate, but replicas still need one", () =>
    withServer(
      stack,
      async (server) => {
        expect(server.sockets.peerOf(await server.expectServes()).certificate).toBeNull();
        await ending(server.tls({ ...asReplica, ca: replicasCa.ca }));
        expect(await server.reasons(1)).toEqual(["it sent no certificate"]);
      },
      { credentials: { ...credentials, clients: { ...credentials.clients, ca: undefined } } },
    ));

  test("without credentials for replicas, their connections are refused in both directions", () =>
    withServer(
      stack,
      async (server) => {
        const { code } = await ending(server.tls({ ...alice, ...asReplica }));
        expect(code).toMatch(/UNRECOGNIZED_NAME/);
        expect(await server.drive.connect(server.port)).toBe(Errno.protocol);
        expect(server.failures.map(({ dialled }) => dialled)).toEqual([false, true]);
      },
      { credentials: { ...credentials, replicas: null } },
    ));

  test("both sides may have an intermediate authority", async () => {
    const clients = { ca: clientsCa.ca, ...(await department.replica(0)) };
    const bob = { ca: clientsCa.ca, ...(await department.issue({ name: "bob" })) };
    await withServer(
      stack,
      async (server) => {
        const { certificate } = server.sockets.peerOf(await server.expectServes(bob));
        expect(certificate?.subject).toBe("CN=bob");
      },
      { credentials: { clients, replicas: null } },
    );
  });

  test("an issuing CA is a trust anchor while it is valid, without its root's other CAs", async () => {
    const sibling = await clientsCa.intermediate("Sibling");
    const old = await clientsCa.intermediate("Old", { notAfter: new Date(Date.now() - dayMs) });
    // A certificate that is no CA gains nothing from being in the file.
    const clients = { ca: department.own + old.own + alice.cert, ...(await department.replica(0)) };
    await withServer(
      stack,
      async (server) => {
        const { ca } = clientsCa;
        await server.expectServes({ ca, ...(await department.issue({ name })) });
        for (const other of [await chainedTo(sibling), alice, await old.issue({ name })]) {
          await ending(server.tls({ ...other, ca }));
        }
        expect(await server.reasons(3)).toEqual([
          untrusted,
          untrusted,
          "its certificate has expired",
        ]);
      },
      { credentials: { clients, replicas: null } },
    );
  });

  test("takes Ed25519 and RSA keys, but no short ones", async () => {
    const ca = [edwards, longRsa, shortRsa].map(({ cert }) => cert).join("");
    await withServer(
      stack,
      async (server) => {
        await server.expectServes({ ...edwards, ca: longRsa.cert, ...anyName });
        const ciphers = "TLS_AES_128_GCM_SHA256:HIGH:@SECLEVEL=0";
        await ending(server.tls({ ...shortRsa, ca: longRsa.cert, ciphers, ...anyName }));
        expect(await server.reasons(1)).toEqual(["its certificate has a weak key or signature"]);
        expect(() => server.sockets.setCredentials({ clients: shortRsa, replicas: null })).toThrow(
          "(ee key too small)",
        );
      },
      { credentials: { clients: { ...longRsa, ca }, replicas: null } },
    );
  });

  test("resumes no session", () =>
    withServer(stack, async (server) => {
      const first = server.tls();
      let session: Buffer | undefined;
      first.on("session", (given: Buffer) => {
        session = given;
      });
      await server.expectEcho(first, await server.accept());
      expect(session === undefined).toBe(stack.native);
      // A ticket of another server with the same certificate, in case this one gave none.
      const other = tls.createServer(credentials.clients, (socket) => socket.on("error", () => {}));
      await once(other.listen(0, host), "listening");
      const { port } = other.address() as net.AddressInfo;
      const [foreign] = await once(server.tls({ ...alice, port }).resume(), "session");
      other.close();
      for (const offered of [session ?? foreign, foreign]) {
        const again = server.tls({ ...alice, session: offered });
        await server.expectEcho(again, await server.accept());
        expect(again.isSessionReused()).toBe(false);
        await ending(server.tls({ ca: alice.ca, session: offered }));
      }
      expect(await server.reasons(2)).toEqual(Array(2).fill("it sent no certificate"));
    }));

  test("new credentials apply to every socket that the owner gets later, and to no earlier one", async () => {
    const next = { ca: stranger.ca, ...(await stranger.replica(0)) };
    await withServer(stack, async (server) => {
      const early = server.tls();
      const [earlySocket, stalled] = [await server.accept(), server.tcp()];
      const taken = await server.expectServes();
      // Verified, but the owner has no accept in flight.
      const unclaimed = tls.connect({ host, port: server.port, ...alice });
      const ends = [ending(unclaimed), ending(stalled)];
      stalled.write(await clientHello());
      await Promise.all([once(unclaimed, "secureConnect"), once(stalled, "data")]);
      await server.drive.timeout(20);
      server.sockets.setCredentials({ clients: next, replicas: null });
      await Promise.all(ends);
      await server.expectEcho(early, earlySocket);
      expect(server.sockets.peerOf(taken).certificate?.subject).toBe("CN=alice");
      await ending(server.tls({ ...alice, ca: next.ca }));
      expect(await server.reasons(1)).toEqual([untrusted]);
      await server.expectServes(next);
    });
  });

  test("credentials that OpenSSL does not accept leave the old ones in place", () =>
    withServer(stack, async (server) => {
      const { privateKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
      const key = privateKey.export({ type: "pkcs8", format: "pem" }).toString();
      const clients = { ca: stranger.ca, ...(await stranger.replica(0)) };
      for (const replicas of [
        { ...credentials.replicas, key },
        { ...credentials.replicas, ca: "" },
      ]) {
        expect(() => server.sockets.setCredentials({ clients, replicas })).toThrow(
          expect.objectContaining({ code: "ERR_TLS_CREDENTIALS", channel: "replicas" }),
        );
      }
      await server.expectServes();
    }));

  test.each(stacks)("dials a replica that runs $name", (other) =>
    withServer(beside(stack), (dialler) =>
      withServer(beside(other), async (server) => {
        const [far, near] = await Promise.all([
          server.accept(),
          dialler.drive.connect(server.port),
        ]);
        expect(dialler.sockets.peerOf(near)).toMatchObject({
          channel: "replicas",
          address: `${host}:${server.port}`,
        });
        expect(server.sockets.peerOf(far).channel).toBe("replicas");
        const size = 600_000;
        const [source, target] = [0, 1].map(() => server.drive.io.files.allocate(size));
        fillPattern(source!.bytes, 1);
        const sent = dialler.drive.send(near, source!, 0, size);
        expect(await server.drive.receive(far, target!, 0, size, true)).toBe(size);
        expect(await sent).toBe(size);
        expect(matches(target!.bytes, 0, source!.bytes)).toBe(true);
      }),
    ),
  );

  test("a dialled replica needs a certificate for servers from the replicas' CA", async () => {
    const cases = [
      [await clientsCa.replica(1), untrusted],
      [await replicasCa.issue({ name, usage: "client" }), wrongPurpose],
    ] as const;
    for (const [identity, reason] of cases) {
      const other = tls.createServer(identity);
      await once(other.listen(0, host), "listening");
      const { port } = other.address() as net.AddressInfo;
      await withServer(stack, async ({ drive, failures }) => {
        expect(await drive.connect(port)).toBe(Errno.protocol);
        expect(failures).toEqual([{ address: `${host}:${port}`, dialled: true, reason }]);
      });
      other.close();
    }
  });

  test("a dialled peer without TLS is named as such", async () => {
    const answers = ["HTTP/1.1 400 Bad Request\r\n\r\n", ""];
    const other = net.createServer((socket) => {
      socket.on("error", () => {});
      socket.once("data", () => socket.end(answers.shift()!));
    });
    await once(other.listen(0, host), "listening");
    const { port } = other.address() as net.AddressInfo;
    await withServer(stack, async (server) => {
      expect(await server.drive.connect(port)).toBe(Errno.protocol);
      expect(await server.drive.connect(port)).toBe(Errno.protocol);
      expect(await server.reasons(2)).toEqual([
        "it does not use TLS",
        "it closed the connection without answering; perhaps it does not use TLS",
      ]);
    });
    other.close();
  });

  // Only the addon's engine sends an alert for a bad certificate.
  test.each(stacks.filter(({ native }) => native))(
    "a replica learns from its first receive why $name has refused it",
    async (alerting) => {
      const replicas = { ...(await stranger.replica(1)), ca: replicasCa.ca };
      await withServer(beside(alerting), (server) =>
        withServer(
          beside(stack),
          async (dialler) => {
            const { drive } = dialler;
            server.open();
            const socket = await drive.connect(server.port);
            const buffer = drive.io.files.allocate(4096);
            expect(await drive.receive(socket, buffer, 0, 10)).toBe(Errno.protocol);
            expect(await drive.send(socket, buffer, 0, 10)).toBe(Errno.protocol);
            expect(await dialler.reasons(1)).toEqual([
              "it does not trust the CA of our certificate",
            ]);
          },
          { credentials: { ...credentials, replicas } },
        ),
      );
    },
  );
});

/** Returns "verified", or the code with which our client refuses the server. */
async function verdictOn(settings: Parameters<typeof tlsClientOf>[0]): Promise<string> {
  const server = tls.createServer(await clientsCa.replica(0), (socket) =>
    socket.on("error", () => {}),
  );
  await once(server.listen(0, host), "listening");
  const { port } = server.address() as net.AddressInfo;
  const socket = openTlsSocket(host, port, tlsClientOf(settings), 600_000, () => {});
  const verdict = await once(socket, "secureConnect").then(
    () => "verified",
    ({ code }: { code: string }) => code,
  );
  socket.destroy();
  server.close();
  return verdict;
}

test.each([
  ["localhost", true],
  ["127.0.0.1", true],
  ["::1%lo", true],
  ["127.0.0.2", false],
  ["ledger.example", false],
  ["replica", false],
])("our client that expects %s connects: %s", async (servername, accepted) => {
  const verdict = accepted ? "verified" : "ERR_TLS_CERT_ALTNAME_INVALID";
  expect(await verdictOn({ ...alice, servername })).toBe(verdict);
});

test("our client without a CA does not trust a private one", async () => {
  expect(await verdictOn({})).toBe("UNABLE_TO_VERIFY_LEAF_SIGNATURE");
});
