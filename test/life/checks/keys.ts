/**
 * A queue delivers every acknowledged call of the surviving history again. One that is still booked must be recognized,
 * and one that a tool has removed or dropped must be refused because its key or id is used up.
 * The retry may come from another version of the program, which adds or omits `side`.
 */
import type { Life } from "../life.ts";
import { byList, type Call, type Post, type Verdict } from "../model/calls.ts";

interface Repeat {
  readonly call: Call;
  readonly name: string;
  readonly answer: RegExp;
}

function otherVersionOf(post: Post, verdict: Verdict | undefined): Post {
  const { bound, lines } = post;
  if (bound) return { ...post, bound: { ...bound, side: bound.side ? undefined : verdict?.side } };
  if (!lines?.[0]?.branch) return post;
  return { ...post, lines: lines.map((line) => ({ ...line, statesSide: !line.statesSide })) };
}

export async function checkKeys(life: Life): Promise<void> {
  const { history, plain } = life.model;
  const repeats: Repeat[] = [];
  const others: Repeat[] = [];
  for (const { event, outcome, acknowledged: call } of history) {
    const isBooked = event.kind === call?.kind && outcome.status === "ok";
    if (call?.kind === "post") {
      const answer = isBooked ? /^replayed$/ : /^key_reused$/;
      const name = `entry ${call.key} of ${call.book}`;
      repeats.push({ call, name, answer });
      const other = otherVersionOf(call, outcome.verdict);
      others.push({ call: other, name: `${name} from another version`, answer });
      life.reach("a retry adds a side", Boolean(other.bound?.side));
      life.reach("a retry omits a side", call.bound?.side !== undefined);
      life.reach("a removed entry is sent again", !isBooked);
    } else if (call?.kind === "transfers") {
      const name = `transfer ${call.chain[0]!.id}`;
      if (isBooked) repeats.push({ call, name, answer: /^exists(,|$)/ });
      // An import or a move frees such ids, as their manuals say.
      else if (call.chain.some(({ id }) => plain.usedUpIds.has(id))) {
        // Each on its own: the first link of a whole chain would be tried, and could use up its id.
        const chain = call.chain.filter(({ id }) => plain.usedUpIds.has(id)).slice(0, 1);
        const alone = {
          ...call,
          chain: chain.map((link) => ({ ...link, flags: link.flags & ~1 })),
        };
        repeats.push({ call: alone, name, answer: /^id_already_failed$/ });
        life.reach("a removed transfer is sent again");
      }
    }
  }
  await sendAgain(life, repeats);
  const changed = byList(others, ({ call }) => call).filter((group) => group.some(hasLimit));
  await sendAgain(life, changed.flat());
}

const hasLimit = ({ call }: Repeat): boolean =>
  call.kind === "post" && Boolean(call.bound ?? call.lines?.[0]?.branch);

async function sendAgain(life: Life, repeats: readonly Repeat[]): Promise<void> {
  const answers = await life.pick(life.posters).send(repeats.map(({ call }) => call));
  const wrong = repeats.flatMap(({ name, answer }, at) =>
    answer.test(answers[at]!.status) ? [] : `${name}: ${answers[at]!.status}, not ${answer}`,
  );
  life.check(wrong.length === 0, "an acknowledged key is still used", ...wrong);
}
