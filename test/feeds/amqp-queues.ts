import type { Message } from "amqplib";
import { onTestFinished } from "vitest";
import { type ChangeEvent, ChangeEventType } from "../../src/client/index.ts";
import type { Rabbit } from "./services.ts";

export const progressQueue = "tigerbeetle.internal.progress.0";

export async function brokerChannel(rabbit: Rabbit, vhost?: string) {
  const model = await rabbit.connect(vhost);
  onTestFinished(() => model.close().catch(() => {}));
  return model.createConfirmChannel();
}

export async function freshQueue(rabbit: Rabbit, name: string) {
  const channel = await brokerChannel(rabbit);
  await channel.deleteQueue(progressQueue);
  await channel.deleteExchange(progressQueue);
  await channel.assertQueue(name, { durable: true });
  return channel;
}

export async function consume(rabbit: Rabbit, queue: string): Promise<Message[]> {
  const messages: Message[] = [];
  await (await brokerChannel(rabbit)).consume(queue, (message) => messages.push(message!), {
    noAck: true,
  });
  return messages;
}

export const amqpArgs = (rabbit: Rabbit, at: string, key: string) => [
  "amqp",
  at,
  ...rabbit.args,
  `--publish-routing-key=${key}`,
  "--idle-interval-ms=50",
];
export const bodies = (messages: readonly Message[]): string[] =>
  messages.map(({ content }) => String(content));

export function expectedBody(event: ChangeEvent): string {
  const part = (owner: string, names: string) =>
    Object.fromEntries(
      `id ${names} code flags timestamp`
        .split(" ")
        .map((name) => [name, Reflect.get(event, `${owner}_${name}`)]),
    );
  const userData = "user_data_128 user_data_64 user_data_32";
  const account = `debits_pending debits_posted credits_pending credits_posted ${userData}`;
  const body = {
    timestamp: event.timestamp,
    type: ChangeEventType[event.type],
    ledger: event.ledger,
    transfer: part("transfer", `amount pending_id ${userData} timeout`),
    debit_account: part("debit_account", account),
    credit_account: part("credit_account", account),
  };
  return JSON.stringify(body, (_, value) =>
    typeof value === "bigint" ? (value < 2n ** 53n ? Number : String)(value) : value,
  );
}
