/** Mistakes of our own client, which programs of a seed use (`clients/program.ts`): mostly about what it does after a failover. */
import type { Queue } from "../../../src/client/queue.ts";
import type { Session } from "../../../src/client/session.ts";
import { u128Copy } from "../../../src/core/u128.ts";
import { Operation } from "../../../src/protocol/operations.ts";
import { resealHeader } from "../../../src/wire/build.ts";
import { frame, replyHeader, requestHeader } from "../../../src/wire/header.ts";
import type { Canary } from "./canary.ts";

/** Of the client alone: replicas are as they should be. */
function clientCanary(name: string, what: string, mistake: (session: Session) => void): Canary {
  return {
    name,
    what,
    replicasMin: 3,
    install: () => {},
    installClient: (client: Queue) => mistake(client["session"]),
  };
}

export const newNumber = clientCanary(
  "new-number",
  "a client sends a request again under another number",
  (session) => {
    const sendCopy = session["courier"]["sendCopy"].bind(session["courier"]);
    session["courier"]["sendCopy"] = (flight, nowMs) => {
      if (flight.sends > 0) {
        const { bytes, words } = flight.request.memory;
        words[requestHeader.word.request] = session["fields"].request++;
        Object.assign(flight, { number: words[requestHeader.word.request] });
        resealHeader(bytes, 0);
      }
      return sendCopy(flight, nowMs);
    };
  },
);

export const newSession = clientCanary(
  "new-session",
  "a client sends a request again in another session",
  (session) => {
    const sendCopy = session["courier"]["sendCopy"].bind(session["courier"]);
    session["courier"]["sendCopy"] = (flight, nowMs) => {
      const { sends, request } = flight;
      if (sends === 0 || request.operation === Operation.register) return sendCopy(flight, nowMs);
      session["renew"](request);
      return false;
    };
  },
);

export const oldReply = clientCanary(
  "old-reply",
  "a client takes the reply to its last request for that to the present one",
  (session) => {
    const replyArrived = session["replyArrived"].bind(session);
    session["replyArrived"] = (link, memory, size) => {
      const flight = session["flights"].all[0];
      const { bytes, words } = memory;
      if (flight !== undefined) {
        words[replyHeader.word.request] = flight.number;
        bytes[replyHeader.at.operation] = flight.request.operation;
        const { requestChecksum } = replyHeader.word;
        u128Copy(words, requestChecksum, flight.request.memory.words, frame.word.checksum);
      }
      replyArrived(link, memory, size);
    };
  },
);

export const clientCanaries: readonly Canary[] = [newNumber, newSession, oldReply];
