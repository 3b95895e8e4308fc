/** The yardstick: Fastify with its defaults, and routes that do nothing. */
import Fastify from "fastify";

const app = Fastify();
app.get("/", (_request, reply) => void reply.send({}));
app.put("/v1/books/:book/entries/:key", (_request, reply) => void reply.send({}));
console.log(await app.listen({ host: "127.0.0.1", port: 0 }));
