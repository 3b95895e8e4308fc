/**
 * Clients retry forever, so a call to a server that has crashed or stalled never returns. These waits fail instead,
 * with the servers' logs: at once if a server exits on its own, and after a limit if it is silent. A server that the
 * test has killed or stopped is not a failure, because the test may restart it.
 */
import { serversOn } from "./server.ts";

/** Below the timeout of a test, which would report no logs. */
const answerLimitMs = 600_000;
const pollMs = 50;

/** Settles as `work` does, unless a server on one of the ports crashes or the limit passes. */
export async function watched<T>(
  work: Promise<T>,
  ports: readonly number[],
  limitMs = answerLimitMs,
): Promise<T> {
  const deadline = performance.now() + limitMs;
  let timer: NodeJS.Timeout | undefined;
  const failure = new Promise<never>((_, reject) => {
    timer = setInterval(() => {
      const servers = serversOn(ports);
      const crashed = servers.find((server) => server.crashed);
      if (crashed === undefined && performance.now() < deadline) return;
      const reason =
        crashed === undefined
          ? `no answer in ${limitMs} ms`
          : `the server on port ${crashed.port} exited (${JSON.stringify(crashed.exit)})`;
      const logs = servers.map(({ port, log }) => `port ${port}:\n${log}`);
      reject(new Error([reason, ...logs].join("\n")));
    }, pollMs);
  });
  try {
    return await Promise.race([work, failure]);
  } finally {
    clearInterval(timer);
  }
}

/** The same client, with every asynchronous call `watched`. */
export function watchedClient<Client extends object>(
  client: Client,
  ports: readonly number[],
): Client {
  return new Proxy(client, {
    get(target, name) {
      const member: unknown = Reflect.get(target, name);
      if (typeof member !== "function") return member;
      return (...args: unknown[]) => {
        const result: unknown = member.apply(target, args);
        return result instanceof Promise ? watched(result, ports) : result;
      };
    },
  });
}
