/**
 * Publishes to an AMQP 0-9-1 broker with the queues of TigerBeetle's job: an exclusive one as a lock, and a durable one
 * for the progress. Progress is published only after the broker has confirmed a whole batch and returned none of it.
 *
 * A broker's policy can remove an old message or an unused queue, and a client cannot exempt its own. So a running job
 * renews both queues and the progress. An exchange with the progress queue's name, which no policy removes, records
 * that there has been progress. If only that is left, the job stops instead of publishing the whole past again.
 */
import { randomInt } from "node:crypto";
import type { Socket } from "node:net";
import { type ChannelModel, type ConfirmChannel, connect, type Options } from "amqplib";
import type { Log } from "../../../core/log.ts";
import { UserError } from "../../../core/user-error.ts";
import { formatAddress, type SocketAddress } from "../../../wire/addresses.ts";
import type { Credentials } from "../../../wire/credentials.ts";
import { type ClearTextBan, dialLocally } from "../route.ts";
import type { Session, Sink } from "../runner.ts";
import { SinkAddresses } from "../sink-addresses.ts";
import { type ChangeBatch, type Progress, progressAt } from "./changes.ts";
import { framesOf } from "./frames.ts";
import { progressProperties, readProgress, refuseFuture } from "./progress.ts";

export interface AmqpOptions {
  readonly broker: SocketAddress;
  /** Undefined: no TLS. */
  readonly tls: Credentials | undefined;
  readonly ban: ClearTextBan;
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
const notFound = 404;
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

const lockOptions = {
  durable: false,
  exclusive: true,
  autoDelete: true,
  arguments: queueArguments(0),
};

export function amqpSink(options: AmqpOptions, log: Log): Sink<Progress, ChangeBatch> {
  return {
    name: `the broker at ${formatAddress(options.broker.host, options.broker.port)}`,
    open: (signal) => new AmqpSession(options, log).start(signal),
  };
}

class AmqpSession implements Session<Progress, ChangeBatch> {
  cursor: Progress | undefined;
  private channel!: OpenChannel;
  private socket!: Socket;
  private readonly lockQueue: string;
  private readonly progressQueue: string;
  private progressOptions!: Options.AssertQueue;
  /** What the broker has. Until the first event it has nothing, although `cursor` is set. */
  private stored: Progress | undefined;
  private renewedAtMs = performance.now();
  private unconfirmed = 0;
  private failure: Error | undefined;
  private wake = (): void => {};

  constructor(
    private readonly options: AmqpOptions,
    private readonly log: Log,
  ) {
    this.lockQueue = `tigerbeetle.internal.locker.${options.cluster}`;
    this.progressQueue = `tigerbeetle.internal.progress.${options.cluster}`;
  }

  async start(signal: AbortSignal): Promise<this> {
    const { broker, tls, ban, vhost, user, password, exchange, cluster, timestampLast } =
      this.options;
    // A failure ends the process, so only chance keeps the next one from the same bad address.
    const dial = new SinkAddresses(randomInt).forSession();
    const refusal = `the broker at ${broker.host} would get the password in the clear beyond loopback; add --amqp-tls, or ${ban}.`;
    const socketOptions = {
      ...tls,
      ...(tls === undefined && ban !== undefined
        ? await dialLocally(broker.host, dial, refusal)
        : dial),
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
    await channel.assertQueue(this.lockQueue, lockOptions).catch((error: { code?: number }) => {
      if (error.code !== resourceLocked) throw error;
      // A broker does not read a connection that it blocks, so it sees the end only when heartbeats fail.
      throw new UserError(
        `another job publishes cluster ${cluster} to this virtual host, or the broker still holds the lock of one that has ended; ` +
          `stop the other job, or wait about ${this.options.timeoutSeconds} s and start again.`,
      );
    });
    if (timestampLast !== undefined) refuseFuture(progressAt(timestampLast));
    this.progressOptions = await this.declareProgressQueue(model);
    const progress =
      timestampLast === undefined
        ? await readProgress(channel, socket, this.progressQueue)
        : progressAt(timestampLast);
    if (progress === undefined) {
      await this.refuseLostProgress(model);
      this.log("info", "the broker has no progress of this cluster; beginning at the first event");
      return this;
    }
    refuseFuture(progress);
    await this.store(progress);
    this.cursor = progress;
    return this;
  }

  private async refuseLostProgress(model: ChannelModel): Promise<void> {
    // A refusal closes its channel.
    const trial = (await model.createChannel()).on("error", () => {});
    try {
      await trial.checkExchange(this.progressQueue);
    } catch (error) {
      if ((error as { code?: number }).code === notFound) return;
      throw error;
    }
    throw new UserError(
      `the progress in the queue ${this.progressQueue} is gone; exempt that queue from policies with message-ttl or expires, ` +
        "and give the last published event's timestamp as --timestamp-last once, or 0 to publish everything again.",
    );
  }

  /**
   * It must be classic whatever the virtual host's default, because a quorum queue with these arguments refuses
   * `basic.get`. A job that named no type may have left such a queue. We hold the lock, so no job is using it.
   * Returns the options that the queue has.
   */
  private async declareProgressQueue(model: ChannelModel): Promise<Options.AssertQueue> {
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
    if (refusal === undefined) {
      await trial.close();
      return classic;
    }
    if (refusal.code !== preconditionFailed) throw refusal;
    if (!/current is [a-z ]*'quorum'/.test(refusal.message)) {
      // A broker may tell a queue without a type from a classic one.
      await channel.assertQueue(queue, untyped);
      return untyped;
    }
    const { messageCount } = await channel.checkQueue(queue);
    if (messageCount > 0 && this.options.timestampLast === undefined)
      throw new UserError(
        `the progress in the quorum queue ${queue} cannot be read; say once where to continue with --timestamp-last.`,
      );
    await channel.deleteQueue(queue);
    await channel.assertQueue(queue, classic);
    return classic;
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
    // Not more often, because a policy may keep each replaced message as a dead letter.
    const isDue = performance.now() >= this.renewedAtMs + 1000 * this.options.timeoutSeconds;
    if (isDue) await this.renewQueues();
    if (events.length > 0) {
      await this.store(cursor);
      onDelivered(events.length);
    } else if (isDue && this.stored !== undefined) await this.store(this.stored);
    this.cursor = cursor;
  }

  /** Messages do not count as use of a queue, but a declaration does. */
  private async renewQueues(): Promise<void> {
    try {
      await this.channel.assertQueue(this.lockQueue, lockOptions);
      await this.channel.assertQueue(this.progressQueue, this.progressOptions);
    } catch (error) {
      // The error of the call says only that the channel has ended.
      throw this.failure ?? error;
    }
    this.renewedAtMs = performance.now();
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
    if (this.stored === undefined)
      await this.channel.assertExchange(this.progressQueue, "fanout", {
        durable: true,
        internal: true,
      });
    this.stored = progress;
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
