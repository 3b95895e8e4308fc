/** The certificates and token of a command that may run for longer than they are valid: the last sound ones. */
import type { SecurityOptions } from "../client/security.ts";
import { Reloader } from "../service/reloader.ts";
import { CertificateDates, type Expiry } from "../wire/certificate-dates.ts";
import {
  type ClientSecurity,
  type ClientTlsValues,
  readClientSecurity,
} from "./client-tls-options.ts";
import { userPath } from "./paths.ts";

export class ClientCredentials {
  dates: CertificateDates;

  private constructor(
    private readonly values: ClientTlsValues,
    readonly reloader: Reloader,
    public current: ClientSecurity,
  ) {
    this.dates = new CertificateDates("tls", current.tls);
  }

  /** @returns Undefined without TLS. @throws {CommandError} */
  static read(values: ClientTlsValues): ClientCredentials | undefined {
    const options = ["tls-ca", "tls-cert", "tls-key", "token-file"] as const;
    const reloader = new Reloader(options.map((name) => values[name] && userPath(values[name])));
    const first = readClientSecurity(values);
    return first === null ? undefined : new ClientCredentials(values, reloader, first);
  }

  get expiries(): readonly Expiry[] {
    return this.dates.expiries;
  }

  get reloadFailed(): boolean {
    return this.reloader.failure !== null;
  }

  /** Starts the reloader. */
  watch(onLoaded: (security: ClientSecurity) => void, onFailure: (why: string) => void): void {
    const load = (): void => {
      this.current = readClientSecurity(this.values)!;
      this.dates = new CertificateDates("tls", this.current.tls);
      onLoaded(this.current);
    };
    this.reloader.start({ load, onFailure });
  }

  /** Starts the reloader for `createClient`. Such a command has no log, so a failed reload shows once it matters. */
  watchForClient(): SecurityOptions {
    const ignore = (): void => {};
    this.watch(ignore, ignore);
    return {
      tls: () => {
        const { failure } = this.reloader;
        if (failure !== null && this.dates.faultAt(Date.now()) !== null) throw new Error(failure);
        return this.current.tls;
      },
      token: this.current.token && (() => this.current.token!),
    };
  }
}
