/**
 * Publishes to an AMQP 0-9-1 broker with the queues of TigerBeetle's job: an exclusive one as a lock, and a durable one
 * for the progress. Progress is published only after the broker has confirmed a whole batch and returned none of it.
 */
import { randomInt } from "node:crypto";
import type { Socket } from "node:net";
import { type ChannelModel, type ConfirmChannel, connect } from "amqplib";
import { UserError } from "../../../core/user-error.ts";
import { formatAddress, type SocketAddress } from "../../../wire/addresses.ts";
import type { Credentials } from "../../../wire/credentials.ts";
import type { Session, Sink } from "../runner.ts";
import { SinkAddresses } from "../sink-addresses.ts";
import { type ChangeBatch, type Progress, progressAt } from "./changes.ts";
import { framesOf } from "./frames.ts";
import { progressProperties, readProgress, refuseFuture } from "./progress.ts";

export interface AmqpOptions {
  readonly broker: SocketAddress;
  /** Undefined: no TLS. */
  readonly tls: Credentials | undefined;
  readonly vhost: string;
  readonly user: string;
  readonly password: string;
  readonly exchange: string;
  readonly routingKey: string;
  readonly cluster: bigint;
  /** Replaces the stored progress. */
  readonly timestampLast: bigint | undefined;
  /** The longest wait for the broker. */
  readonly timeoutSeconds: number;
}

/** With the undeclared members that our own frames need. The command bundles the version that was tested. */
interface OpenChannel extends ConfirmChannel {
  readonly ch: number;
  pushConfirmCallback(onConfirm: (error: unknown) => void): void;
}

/** The field has 16 bits. */
const heartbeatSecondsMax = 65_535;
const resourceLocked = 405;
const preconditionFailed = 406;
/** Messages per write, so that the broker works while the rest is encoded. */
const sliceEvents = 256;

/** A broker refuses to declare an existing queue with other arguments. */
const queueArguments = (length: number) => ({
  "x-max-length": length,
  "x-max-length-bytes": 0,
  "x-overflow": "drop-head",
  "x-single-active-consumer": true,
});

export function amqpSink(options: AmqpOptions): Sink<Progress, ChangeBatch> {
  return {
    name: `the broker at ${formatAddress(options.broker.host, options.broker.port)}`,
    open: (signal) => new AmqpSession(options).start(signal),
  };
}

class AmqpSession implements Session<Progress, ChangeBatch> {
  cursor: Progress | undefined;
  private channel!: OpenChannel;
  private socket!: Socket;
  private readonly progressQueue: string;
  private unconfirmed = 0;
  private failure: Error | undefined;
  private wake = (): void => {};

  constructor(private readonly options: AmqpOptions) {
    this.progressQueue = `tigerbeetle.internal.progress.${options.cluster}`;
  }

  async start(signal: AbortSignal): Promise<this> {
    const { broker, tls, vhost, user, password, exchange, cluster, timestampLast } = this.options;
    const socketOptions = {
      ...tls,
      // A failure ends the process, so only chance keeps the next one from the same bad address.
      ...new SinkAddresses(randomInt).forSession(),
      signal,
      noDelay: true,
      clientProperties: { connection_name: "pacioli amqp" },
    };
    const model = await connect(
      {
        protocol: tls === undefined ? "amqp" : "amqps",
        hostname: broker.host,
        port: broker.port,
        vhost: encodeURIComponent(vhost),
        username: user,
        password,
        // Both sides give up after two silent periods. Until the broker does, a dead connection keeps the lock.
        heartbeat: Math.min(Math.ceil(this.options.timeoutSeconds / 2), heartbeatSecondsMax),
      },
      socketOptions,
    ).catch((error: Error) => {
      // amqplib drops the broker's reason here.
      if (!error.message.includes("Expected ConnectionOpenOk")) throw error;
      throw new UserError(
        "the broker refuses the virtual host; check --vhost, and the user's permissions for it.",
      );
    });
    model.on("error", this.fail);
    model.on("close", (error?: Error) => this.fail(error ?? new Error("it closed the connection")));
    model.on("blocked", (reason: string) =>
      this.fail(new Error(`it blocks publishers (${reason})`)),
    );
    const socket: Socket = Reflect.get(model.connection, "stream");
    this.socket = socket;

    const channel = await model.createConfirmChannel();
    this.channel = channel as OpenChannel;
    channel.on("error", this.fail);
    channel.on("return", () => this.fail(new Error("no queue is bound to receive a message")));
    if (exchange !== "") await channel.checkExchange(exchange);
    const lock = {
      durable: false,
      exclusive: true,
      autoDelete: true,
      arguments: queueArguments(0),
    };
    await channel
      .assertQueue(`tigerbeetle.internal.locker.${cluster}`, lock)
      .catch((error: { code?: number }) => {
        if (error.code !== resourceLocked) throw error;
        throw new UserError(
          `another job publishes cluster ${cluster} to this virtual host; stop it first.`,
        );
      });
    if (timestampLast !== undefined) refuseFuture(progressAt(timestampLast));
    await this.declareProgressQueue(model);
    this.cursor =
      timestampLast === undefined
        ? await readProgress(channel, socket, this.progressQueue)
        : progressAt(timestampLast);
    if (this.cursor === undefined) return this;
    if (timestampLast === undefined) refuseFuture(this.cursor);
    else await this.store(this.cursor);
    return this;
  }

  /**
   * It must be classic whatever the virtual host's default, because a quorum queue with these arguments refuses
   * `basic.get`. A job that named no type may have left such a queue. We hold the lock, so no job is using it.
   */
  private async declareProgressQueue(model: ChannelModel): Promise<void> {
    const { channel, progressQueue: queue } = this;
    const untyped = { durable: true, arguments: queueArguments(1) };
    const classic = {
      durable: true,
      arguments: { ...untyped.arguments, "x-queue-type": "classic" },
    };
    // A refusal closes its channel.
    const trial = (await model.createChannel()).on("error", () => {});
    const refusal = await trial.assertQueue(queue, classic).then(
      () => undefined,
      (error: Error & { code?: number }) => error,
    );
    if (refusal === undefined) return trial.close();
    if (refusal.code !== preconditionFailed) throw refusal;
    if (!/current is [a-z ]*'quorum'/.test(refusal.message)) {
      // A broker may tell a queue without a type from a classic one.
      await channel.assertQueue(queue, untyped);
      return;
    }
    const { messageCount } = await channel.checkQueue(queue);
    if (messageCount > 0 && this.options.timestampLast === undefined)
      throw new UserError(
        `the progress in the quorum queue ${queue} cannot be read; say once where to continue with --timestamp-last.`,
      );
    await channel.deleteQueue(queue);
    await channel.assertQueue(queue, classic);
  }

  async write(
    { memory, events, cursor }: ChangeBatch,
    onDelivered: (events: number) => void,
  ): Promise<void> {
    const { exchange, routingKey } = this.options;
    const route = { channel: this.channel.ch, exchange, routingKey };
    for (let first = 0; first < events.length && this.failure === undefined; first += sliceEvents) {
      const slice = events.slice(first, first + sliceEvents);
      this.unconfirmed += slice.length;
      for (const _ of slice) this.channel.pushConfirmCallback(this.onConfirm);
      this.socket.write(framesOf(route, memory, slice));
    }
    await this.confirmed();
    if (events.length === 0) {
      this.cursor = cursor;
      return;
    }
    await this.store(cursor);
    onDelivered(events.length);
  }

  private async store(progress: Progress): Promise<void> {
    this.unconfirmed += 1;
    this.channel.sendToQueue(
      this.progressQueue,
      Buffer.alloc(0),
      progressProperties(progress),
      this.onConfirm,
    );
    await this.confirmed();
    this.cursor = progress;
  }

  /** A broker returns a message before it confirms it. */
  private async confirmed(): Promise<void> {
    if (this.unconfirmed > 0 && this.failure === undefined) {
      await new Promise<void>((resolve) => {
        this.wake = resolve;
      });
    }
    if (this.failure !== undefined) throw this.failure;
  }

  private readonly onConfirm = (error: unknown): void => {
    this.unconfirmed -= 1;
    if (error) this.fail(error as Error);
    else if (this.unconfirmed === 0) this.wake();
  };

  private readonly fail = (error: Error): void => {
    this.failure ??= error;
    this.wake();
  };
}
