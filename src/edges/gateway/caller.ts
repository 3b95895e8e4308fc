/**
 * One request's way to the cluster.
 *
 * Invariant: once nobody waits for the answer, a read of pages sends nothing more. A write that has begun runs to its end.
 */
import { stoppable } from "../../books/book.ts";
import type { Books } from "../../books/types.ts";
import type { ExtendedClient } from "../../client/client.ts";
import type { Visit } from "./admission.ts";

export { failedWith } from "./bearer.ts";

/** Each `use` may be called again, in a new session. */
export class Caller {
  constructor(private readonly visit: Visit) {}

  /** @param use - Only reads. */
  async withClient<T>(use: (client: ExtendedClient) => Promise<T>): Promise<T> {
    this.visit.checkWanted();
    return this.visit.bearer.withClient(use);
  }

  read<T>(book: string, use: (books: Books) => Promise<T>): Promise<T> {
    return this.readLong(book, () => this.visit.checkWanted(), use);
  }

  /** For one record, which costs less to finish than to make stoppable. */
  readOne<T>(book: string, use: (books: Books) => Promise<T>): Promise<T> {
    return this.visit.bearer.read(book, use);
  }

  /** @param check - Ends the read, by throwing before one of its requests. */
  readLong<T>(book: string, check: () => void, use: (books: Books) => Promise<T>): Promise<T> {
    return this.visit.bearer.read(book, (books) => use(stoppable(books, check)));
  }

  write<T>(book: string, use: (books: Books) => Promise<T>): Promise<T> {
    return this.visit.bearer.write(book, use);
  }
}
