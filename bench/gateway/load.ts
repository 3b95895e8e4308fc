/** HTTP load over bare sockets. Node's own client would cost more than the server that it measures. */
import { once } from "node:events";
import { connect, type Socket } from "node:net";

export function requestText(method: string, path: string, body = ""): string {
  const about = body && `content-type: application/json\r\ncontent-length: ${body.length}\r\n`;
  return `${method} ${path} HTTP/1.1\r\nhost: localhost\r\n${about}\r\n${body}`;
}

const bodyBytesOf = (head: string): number => Number(/content-length: (\d+)/.exec(head)![1]);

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
        left = end + 4 - before + bodyBytesOf(head);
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

interface Answer {
  readonly status: number;
  readonly body: string;
}

/** For a caller that reads its answers. It has one request in flight. */
export class Connection {
  private readonly socket: Socket;
  private text = "";
  private onAnswer: (answer: Answer) => void = () => {};
  private onClose: (error: Error) => void = () => {};

  constructor(port: number) {
    this.socket = connect({ host: "127.0.0.1", port, noDelay: true }).setEncoding("latin1");
    this.socket.on("data", (part: string) => this.receive(part));
    this.socket.on("close", () => this.onClose(new Error("the connection has closed")));
  }

  send(method: string, path: string, body = ""): Promise<Answer> {
    return new Promise((resolve, reject) => {
      this.onAnswer = resolve;
      this.onClose = reject;
      this.socket.write(requestText(method, path, body), "latin1");
    });
  }

  destroy(): void {
    this.socket.destroy();
  }

  private receive(part: string): void {
    this.text += part;
    const { text } = this;
    const end = text.indexOf("\r\n\r\n");
    if (end === -1 || text.length < end + 4 + bodyBytesOf(text)) return;
    this.text = "";
    this.onAnswer({ status: Number(text.slice(9, 12)), body: text.slice(end + 4) });
  }
}
