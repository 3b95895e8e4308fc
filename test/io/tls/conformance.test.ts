/** The TLS sockets obey the rules of every backend's sockets, with each engine over each backend. */
import * as tls from "node:tls";
import { describe } from "vitest";
import { secureSockets } from "../../../src/io/tls/open-tls.ts";
import { everyNth, sweep } from "../../support/sweeps.ts";
import { socketConformance } from "../conformance-sockets.ts";
import { streamConformance } from "../conformance-streams.ts";
import type { MakeIo } from "../drive.ts";
import { alice, credentials, host, ioWith, type Stack, stacks } from "./setup.ts";

const secureContext = tls.createSecureContext(alice);

function maker({ backend, engine }: Stack): MakeIo {
  const options = { credentials, plain: null, onFailure: () => {} };
  const make = () => ioWith(backend, (io) => secureSockets(io, options, { engine }));
  const securePeer: MakeIo["securePeer"] = (socket) => tls.connect({ socket, host, secureContext });
  return Object.assign(make, { securePeer });
}

/** Each engine over its usual backend in the sample, and over the other too in the whole sweep. */
const combinations = stacks.flatMap((stack): Stack[] => [
  stack,
  { ...stack, backend: stack.backend === "auto" ? "portable" : "auto" },
]);

for (const stack of everyNth(2, combinations)) {
  describe(`${stack.name}, ${stack.backend}: sockets`, sweep, () =>
    socketConformance(maker(stack)),
  );
  describe(`${stack.name}, ${stack.backend}: streams`, sweep, () =>
    streamConformance(maker(stack)),
  );
}
