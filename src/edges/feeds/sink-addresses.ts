/**
 * The addresses of one sink's name. Node.js dials them in turn until one accepts; this decides their order, and keeps a
 * slow name server from delaying every connection.
 *
 * Invariants:
 * - Every new connection asks for the name again, but only one lookup runs at a time. Its answer is kept even if the
 *   connection has given up, so a lookup that outlasts a timeout costs one attempt and not all.
 * - The last answer stands in for a slow or failed lookup for a minute at most, and never for a name that was removed.
 *   Without TLS, nothing would reveal a stranger at an old address.
 * - After a failed session another address comes first, because one may accept connections and yet not serve them.
 */
import dns, { type LookupAddress, type LookupOptions } from "node:dns";
import type { LookupFunction } from "node:net";

/** Node.js would drop all but the last address after 250 ms, which a distant sink can exceed every time. */
const dialOptions = { autoSelectFamily: true, autoSelectFamilyAttemptTimeout: 1000 };
const slowLookupMs = 250;
/** Longer than the runner's longest pause. */
export const answerAgeMsMax = 60_000;

export class SinkAddresses {
  /** In the order to dial them. */
  private known: LookupAddress[] = [];
  private knownUntilMs = 0;
  private asking: { readonly done: Promise<void>; readonly slow: Promise<void> } | undefined;

  /** @param pickFirst - Chooses among so many addresses of the first answer. Default: the system's order. */
  constructor(private readonly pickFirst = (_count: number) => 0) {}

  /** This address has served, so further connections need not wait for a dead one before it. */
  prefer(served: string | undefined): void {
    this.beginAt(this.known.findIndex(({ address }) => address === served));
  }

  /** Returns the socket options for a session. The runner opens a further one only after a failure. */
  forSession() {
    this.beginAt(1);
    const lookup: LookupFunction = (name, options, onDone) => {
      this.find(name, options).then(
        () => onDone(null, [...this.known]),
        (error) => onDone(error, []),
      );
    };
    return { ...dialOptions, lookup };
  }

  private beginAt(index: number): void {
    if (index > 0) this.known.push(...this.known.splice(0, index));
  }

  private async find(name: string, options: LookupOptions): Promise<void> {
    this.asking ??= {
      done: this.ask(name, options).finally(() => {
        this.asking = undefined;
      }),
      slow: new Promise((resolve) => setTimeout(resolve, slowLookupMs).unref()),
    };
    const { done, slow } = this.asking;
    await Promise.race([done.catch(() => {}), slow]);
    if (performance.now() >= this.knownUntilMs) await done;
  }

  private async ask(name: string, options: LookupOptions): Promise<void> {
    try {
      const found = await dns.promises.lookup(name, { ...options, all: true });
      // New addresses come first. The others keep their turns, even if the name server shuffles them.
      const turnOf = (one: LookupAddress) =>
        this.known.findIndex(({ address }) => address === one.address);
      const first = this.known.length === 0 ? this.pickFirst(found.length) : 0;
      this.known = found.sort((a, b) => turnOf(a) - turnOf(b));
      this.beginAt(first);
      this.knownUntilMs = performance.now() + answerAgeMsMax;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === "ENOTFOUND") this.knownUntilMs = 0;
      throw error;
    }
  }
}
