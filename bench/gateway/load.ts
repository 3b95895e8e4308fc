/** HTTP load over bare sockets. Node's own client would cost more than the server that it measures. */
import { once } from "node:events";
import { connect } from "node:net";

export function requestText(method: string, path: string, body = ""): string {
  const about = body && `content-type: application/json\r\ncontent-length: ${body.length}\r\n`;
  return `${method} ${path} HTTP/1.1\r\nhost: localhost\r\n${about}\r\n${body}`;
}

/** Each connection has one request in flight. Returns the number of answers by status. */
export async function load(url: string, connections: number, untilMs: number, next: () => string) {
  const answers: Record<string, number> = {};
  const buffer = Buffer.alloc(256 * 1024);
  async function work(): Promise<void> {
    let head = "";
    let left = 0;
    function callback(size: number): boolean {
      if (left === 0) {
        const before = head.length;
        head += buffer.toString("latin1", 0, Math.min(size, 512));
        const end = head.indexOf("\r\n\r\n");
        if (end === -1) return true;
        const status = head.slice(9, 12);
        answers[status] = (answers[status] ?? 0) + 1;
        left = end + 4 - before + Number(/content-length: (\d+)/.exec(head)![1]);
        head = "";
      }
      left -= size;
      if (left > 0) return true;
      if (performance.now() < untilMs) socket.write(next(), "latin1");
      else socket.end();
      return true;
    }
    const port = Number(new URL(url).port);
    const socket = connect({
      host: "127.0.0.1",
      port,
      noDelay: true,
      onread: { buffer, callback },
    });
    socket.write(next(), "latin1");
    await once(socket, "close");
  }
  await Promise.all(Array.from({ length: connections }, work));
  return answers;
}
