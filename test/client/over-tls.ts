/** With PACIOLI_TEST_TLS=1, the client's tests run over TLS: those with scripted replicas and those with a server. */
import type { Authority, Issued } from "../support/certificates.ts";

export const allOverTls = process.env["PACIOLI_TEST_TLS"] === "1";

type End = Issued & { readonly ca: string };

export interface TestCredentials {
  readonly authority: Authority;
  /** For a scripted replica that requires client certificates. */
  readonly server: End & { readonly requestCert: true };
  readonly client: End;
}

let made: Promise<TestCredentials> | undefined;

/** The same for all tests of a file. */
export function testCredentials(): Promise<TestCredentials> {
  made ??= make();
  return made;
}

async function make(): Promise<TestCredentials> {
  // Tests without TLS do not pay for loading the certificate library.
  const { makeAuthority } = await import("../support/certificates.ts");
  const authority = await makeAuthority();
  const { ca } = authority;
  return {
    authority,
    server: { ca, ...(await authority.replica(0)), requestCert: true },
    client: { ca, ...(await authority.issue({ name: "payments", usage: "client" })) },
  };
}
