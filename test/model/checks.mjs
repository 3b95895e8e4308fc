// What `npm run model` checks: bounds and switches of the models.
// No complete search combines all kinds of faults, or has three ops with a vote. Two losses need five views, so their
// searches follow only runs of a given shape (`GUIDE`).
//
// A switch (`bug`) breaks one rule, which the comment above it states. Four rules are only a second line of defence.
// Two of them cover for each other. The other two matter only after faults that the model lacks: a false nack, and the
// restart of a replacement.

const deposedPrimary = "OPS=2 VOTES=3 RESTARTS=1 DAMAGES=1 GUIDE=DEPOSED_PRIMARY";

/** Searches that must be complete and find nothing. `large` ones repay the time to optimize the verifier. */
export const proofs = [
  { name: "small", bounds: "OPS=1 VOTES=1 DAMAGES=1 LOSSES=1", sample: true },
  { name: "elections", bounds: "OPS=2 VOTES=3", large: true },
  { name: "restart", bounds: "OPS=2 VOTES=1 RESTARTS=1 SYNCS=1" },
  { name: "restarts", bounds: "OPS=1 VOTES=3 RESTARTS=2" },
  { name: "damage", bounds: "OPS=2 VOTES=2 DAMAGES=1", large: true },
  { name: "more-damage", bounds: "OPS=1 VOTES=2 DAMAGES=2" },
  { name: "replacement", bounds: "OPS=1 VOTES=3 LOSSES=1" },
  { name: "replacements", bounds: "OPS=1 VOTES=1 LOSSES=2" },
  { name: "two-disks", bounds: "OPS=2 DAMAGES=1 LOSSES=1 DISKS=2" },
  { name: "two-disks-vote", bounds: "OPS=1 VOTES=1 DAMAGES=1 LOSSES=1 DISKS=2" },
  { name: "sync", bounds: "OPS=2 VOTES=2 SYNCS=1" },
  { name: "sync-loss", bounds: "OPS=2 VOTES=1 SYNCS=1 LOSSES=1", large: true },
  { name: "syncs-loss", bounds: "OPS=3 SYNCS=2 LOSSES=1", large: true },
  { name: "handovers", bounds: "OPS=2 HANDOVERS=2" },
  { name: "handover-restart", bounds: "OPS=1 VOTES=1 HANDOVERS=1 RESTARTS=1" },
  { name: "handover-loss", bounds: "OPS=1 VOTES=1 HANDOVERS=1 LOSSES=1" },
  { name: "handover-faults", bounds: "OPS=1 HANDOVERS=1 DAMAGES=1 LOSSES=1" },
  { name: "late-starts", bounds: "OPS=1 VOTES=1 LATE_STARTS=2" },
  { name: "rounds", bounds: "OPS=1 ROUNDS=4" },
  { name: "rounds-vote", bounds: "OPS=1 VOTES=1 ROUNDS=3" },
  { name: "rounds-loss", bounds: "OPS=1 LOSSES=1 ROUNDS=2" },
  // Second lines of defence: within these bounds, breaking the rule alone does no harm.
  {
    name: "without-copy-rule",
    bug: "nack_outranks_copy",
    bounds: "OPS=2 VOTES=1 DAMAGES=1 SYNCS=1",
  },
  {
    name: "without-asking-rule",
    bug: "voteless_not_asked",
    bounds: "OPS=2 DAMAGES=1 LOSSES=1 DISKS=2",
  },
  { name: "without-own-header-rule", bug: "report_stale_header", bounds: deposedPrimary },
  { name: "without-parent-rule", bug: "header_by_word", bounds: deposedPrimary },
];

/** Searches with a broken rule, which must find this verdict. Their counterexamples are stored in runs/. */
export const breaches = [
  // The highest log view wins.
  { bug: "log_by_op", bounds: "OPS=2 VOTES=2", finds: "lost" },
  // A report counts only in its view.
  { bug: "count_old_join", bounds: "OPS=1 VOTES=3", finds: "lost" },
  // An older log with the same prepare is no nack.
  { bug: "older_log_nacks", bounds: "OPS=1 VOTES=2", finds: "lost" },
  // Dropping an op takes a nack quorum.
  { bug: "drop_unheld", bounds: "OPS=1 VOTES=1 DAMAGES=1", finds: "lost" },
  // A faulty slot is never nacked.
  { bug: "nack_faulty", bounds: "OPS=1 VOTES=1 DAMAGES=1", finds: "lost", sample: true },
  // An uncertain head has no vote.
  { bug: "trust_hidden_head", bounds: "OPS=1 VOTES=1 DAMAGES=1", finds: "lost" },
  // Only a fresh `view` settles an uncertain head.
  { bug: "head_from_old_message", bounds: "OPS=1 VOTES=1 DAMAGES=1", finds: "lost" },
  // Only the primary's `view` settles an uncertain head.
  { bug: "head_from_backup", bounds: "OPS=1 VOTES=1 DAMAGES=1", finds: "lost" },
  // A header belongs to its log.
  { bug: "report_stale_header header_by_word", bounds: deposedPrimary, finds: "lost" },
  // A late `view` never shortens a log.
  { bug: "late_view_shortens", bounds: "OPS=1 VOTES=1", finds: "lost" },
  // A replacement waits for a view that the lost file never entered.
  { bug: "rebuilt_in_same_view", bounds: "OPS=1 VOTES=1 LOSSES=1", finds: "lost", sample: true },
  // A replacement asks its peers for their views.
  { bug: "rebuilt_from_old_view", bounds: "OPS=1 VOTES=1 LOSSES=1", finds: "lost" },
  // A replacement votes only once it has the prepares.
  { bug: "rebuilt_by_headers", bounds: "OPS=1 VOTES=1 LOSSES=1", finds: "lost" },
  // A replacement ignores old pongs.
  { bug: "any_pong_counts", bounds: "OPS=1 VOTES=4 LOSSES=1 GUIDE=VOTES_FIRST", finds: "lost" },
  // A handover goes at most two views on.
  { bug: "handover_too_far", bounds: "OPS=1 HANDOVERS=1 LOSSES=1", finds: "lost" },
  // A sync needs peers that are ahead.
  { bug: "sync_unguarded", bounds: "OPS=3 SYNCS=2 LOSSES=1", finds: "stuck" },
  // A syncing replica votes.
  { bug: "sync_skips_vote", bounds: "OPS=2 SYNCS=1 LOSSES=1", finds: "stuck" },
  // A sync records the new log with its view.
  { bug: "sync_keeps_old_headers", bounds: "OPS=2 VOTES=1 RESTARTS=1 SYNCS=1", finds: "lost" },
  // A quorum confirms the view for a read.
  { bug: "read_unconfirmed_view", bounds: "OPS=1 VOTES=1", finds: "stale" },
  // A read waits for the view's first log.
  { bug: "read_index_too_low", bounds: "OPS=1 VOTES=1", finds: "stale" },
  // A confirmation counts for no later round.
  { bug: "confirmation_serves_later", bounds: "OPS=1 VOTES=1 ROUNDS=2", finds: "stale" },
  // A follower uses an index for no later round.
  { bug: "index_serves_later", bounds: "OPS=1 ROUNDS=3", finds: "stale" },
  // A follower's question waits for a new round.
  { bug: "asker_joins_open_round", bounds: "OPS=1 ROUNDS=3", finds: "stale" },
];

/** Random walks through the unbroken model. Those with a `stored` seed are in runs/. */
export const walks = [
  { name: "walk-elections", bounds: "OPS=3 VOTES=4 RESTARTS=2", stored: 1 },
  { name: "walk-damage", bounds: "OPS=3 VOTES=3 RESTARTS=1 DAMAGES=2 CALM=1", stored: 8 },
  { name: "walk-replacement", bounds: "OPS=3 VOTES=2 LOSSES=2 CALM=1", stored: 7 },
  { name: "walk-sync", bounds: "OPS=3 VOTES=1 SYNCS=2 DAMAGES=1 LOSSES=1 CALM=3", stored: 4 },
  { name: "walk-handover", bounds: "OPS=3 HANDOVERS=2 RESTARTS=1 LOSSES=1 CALM=1", stored: 12 },
  { name: "walk-late-start", bounds: "OPS=3 VOTES=3 LATE_STARTS=3 CALM=1", stored: 8 },
  { name: "walk-rounds", bounds: "OPS=3 VOTES=1 ROUNDS=4 CALM=1", stored: 12 },
];

const copies = [
  { name: "copies", bounds: "STARTS=2 MARKS=1", sample: true },
  { name: "copies-starts", bounds: "STARTS=4 MARKS=1", large: true },
  { name: "copies-marks", bounds: "STARTS=3 MARKS=3", large: true },
  { name: "copies-peers", bounds: "STARTS=2 MARKS=2 PEER_RESTARTS=1", large: true },
  { name: "copies-late", bounds: "STARTS=2 MARKS=1 LATE=1", large: true },
  // A new start needs the last mark, and a higher count.
  { bug: "count_without_mark", bounds: "STARTS=1 MARKS=1", finds: "lost", sample: true },
  { bug: "mark_without_count", bounds: "STARTS=2 MARKS=0", finds: "lost" },
  // A mark rises only in an accepted and vetted start.
  { bug: "mark_unaccepted", bounds: "STARTS=2 MARKS=2", finds: "lost" },
  { bug: "mark_while_vetting", bounds: "STARTS=2 MARKS=2", finds: "lost" },
  // A start waits for its peers' answers.
  { bug: "no_vetting", bounds: "STARTS=1 MARKS=1", finds: "lost" },
  // A refusal is durable.
  { bug: "refusal_forgotten", bounds: "STARTS=2 MARKS=1", finds: "lost" },
  // A peer stores a start before an acknowledgement.
  { bug: "ack_before_start_stored", bounds: "STARTS=1 MARKS=0 PEER_RESTARTS=1", finds: "lost" },
  // A new connection counts only after a ping.
  { bug: "connection_trusted", bounds: "STARTS=1 MARKS=0", finds: "lost" },
  // Pings carry only durable values.
  { bug: "start_sent_early", bounds: "STARTS=2 MARKS=0", finds: "refused" },
  { bug: "mark_sent_early", bounds: "STARTS=1 MARKS=1", finds: "refused" },
  // The refusal of a late ping stops no later start.
  { bug: "late_refusal_stops", bounds: "STARTS=1 MARKS=0 LATE=1", finds: "refused" },
  // A peer remembers a start only after its vetting.
  { bug: "vetting_start_remembered", bounds: "STARTS=1 MARKS=0", finds: "refused" },
  // With all rules on, each kind of copy that the fault model excuses can lose a write.
  { bug: "unexcused_snapshot", bounds: "STARTS=1 MARKS=0", finds: "lost" },
  { bug: "unexcused_clone", bounds: "STARTS=1 MARKS=0", finds: "lost" },
  { bug: "unexcused_own_marks", bounds: "STARTS=2 MARKS=2", finds: "lost" },
];

const rebuilds = [
  { name: "rebuilds", bounds: "RECOVERS=3 TIMES=5" },
  // A rebuild that has begun keeps its creation time.
  { bug: "begun_rebuild_advances", bounds: "RECOVERS=2", finds: "lost" },
  // A replacement needs a later time.
  { bug: "same_time_displaces", bounds: "RECOVERS=2", finds: "lost" },
  // A new time needs new answers.
  { bug: "answers_outlive_time", bounds: "RECOVERS=2", finds: "lost" },
  // A peer stores a replacement's id before it answers.
  { bug: "answer_before_file_stored", bounds: "RECOVERS=1", finds: "lost" },
];

const strays = [
  { name: "stray", bounds: "STARTS=1 MARKS=1", sample: true },
  { name: "stray-starts", bounds: "STARTS=2 MARKS=1", large: true },
  { name: "strays", bounds: "STRAYS=2 STARTS=1 MARKS=0", large: true },
  // Only an admitted peer can refuse a file, and not one that runs with a majority.
  { bug: "stranger_believed", bounds: "STARTS=0 MARKS=1", finds: "refused", sample: true },
  { bug: "majority_ignored", bounds: "STARTS=1 MARKS=0", finds: "refused" },
  // A newcomer is remembered only once it approves of this file.
  { bug: "stray_remembered", bounds: "STARTS=0 MARKS=0", finds: "refused" },
  // Only an admitted peer can vet a start.
  { bug: "stranger_vets", bounds: "STARTS=1 MARKS=0", finds: "voted" },
  // With all rules on, a stray that has got further than its original can refuse a file that runs with no other.
  { bug: "unexcused_stray", bounds: "STARTS=1 MARKS=0", finds: "refused" },
];

/** Searches with several files of one replica. Those without `finds` must find nothing. No run of them is replayed. */
export const fileChecks = [
  ...copies.map((check) => ({ model: "copies.pml", ...check })),
  ...rebuilds.map((check) => ({ model: "rebuilds.pml", ...check })),
  ...strays.map((check) => ({ model: "strays.pml", ...check })),
];
