/**
 * A queue delivers every acknowledged call of the surviving history again. One that is still booked must be recognized,
 * and one that a tool has removed or dropped must be refused because its key or id is used up.
 */
import type { Life } from "../life.ts";
import type { Call } from "../model/calls.ts";

export async function checkKeys(life: Life): Promise<void> {
  const { history, plain } = life.model;
  const repeats: { call: Call; name: string; answer: RegExp }[] = [];
  for (const { event, outcome, acknowledged: call } of history) {
    const isBooked = event.kind === call?.kind && outcome.status === "ok";
    if (call?.kind === "post") {
      const answer = isBooked ? /^replayed$/ : /^key_reused$/;
      repeats.push({ call, name: `entry ${call.key} of ${call.book}`, answer });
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
  const answers = await life.pick(life.posters).send(repeats.map(({ call }) => call));
  const wrong = repeats.flatMap(({ name, answer }, at) =>
    answer.test(answers[at]!.status) ? [] : `${name}: ${answers[at]!.status}, not ${answer}`,
  );
  life.check(wrong.length === 0, "an acknowledged key is still used", ...wrong);
}
