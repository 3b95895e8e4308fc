/** The options of `start` for TLS and access control. server-security.ts acts on them, and is loaded only then. */
import { addresses, flag, type OptionValues, text } from "./options.ts";

const file = (help: string, defaultText = "") => text({ help, valueName: "FILE", defaultText });

export const serverTlsOptions = {
  "tls-cert": file("Accept only TLS 1.3, with this certificate in PEM. Changed files are reloaded"),
  "tls-key": file("The private key of that certificate"),
  "tls-ca": file("Require a certificate from every client, signed by a CA in this file"),
  "peer-tls-cert": file(
    "The certificate between replicas. It needs the DNS name pacioli-replica-INDEX",
    "--tls-cert",
  ),
  "peer-tls-key": file("The private key of that certificate", "--tls-key"),
  "peer-tls-ca": file("The CA that signs the certificates of replicas", "--tls-ca"),
  access: file(
    "Identities and their rights, in JSON",
    "none: every client that may connect has all rights",
  ),
  plain: addresses({
    help: "With TLS: also accept clients without TLS at this loopback address, or with --insecure at a private one",
    valueName: "ADDRESS",
  }),
  "access-log": flag("With TLS: log every session and rejection with its identity"),
};

export type ServerTlsValues = OptionValues<typeof serverTlsOptions>;
