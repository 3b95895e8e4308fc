/** A link to an account with its title, because a number such as 4400 says little. The link does not wait for it. */
import type { Query } from "../api.ts";
import type { Book } from "../book.ts";
import { useLoad } from "../load.ts";
import { accountLink } from "./basics.tsx";

export function TitledAccount({ book, name, scope }: { book: Book; name: string; scope?: Query }) {
  const title = useLoad((get) => book.titleOf(get, name), name).value;
  return (
    <>
      {accountLink(name, scope)}
      {title && <bdi class="muted"> {title}</bdi>}
    </>
  );
}
