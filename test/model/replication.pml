/*
 * Pacioli's replication protocol for three replicas (docs/protocol/replication.md), for the model checker Spin.
 * `npm run model` checks it.
 *
 * A step is one event at one replica, with everything that the replica then does by itself. It prints its name, its
 * arguments and the state of all replicas. replay.ts takes the same step on real replicas and compares that state.
 *
 * No message has to arrive. These may arrive at any later time, even if their sender's file is lost by then: every
 * prepare, every acknowledgement, the `view` with which a view began, the summons with which its primary handed over,
 * the last `join_view` of each replica, and the questions and answers of rounds of reads.
 *
 * A primary prepares each op once, so the view in which a prepare was made stands for its checksum. 0 is "none".
 *
 * The model leaves these out, so they rest on the other tools:
 * - Slow and torn writes. A write is part of its step, except in a handover, and when a primary sends a prepare and
 *   crashes before its own write. Damage is found at a restart.
 * - Some late messages. Most questions and their answers are one step. The model assumes that nonces work.
 * - A journal that wraps. There is one checkpoint, blocks are not damaged, and a sync waits for no stored reply.
 * - Time. `stuck` shows that no election can succeed. Its absence does not prove that timers lead to one.
 * - Restarts and syncs of a replacement, a `recover` that is repeated before it ends, and the step in which a
 *   replacement first brings its peers to one view.
 * - Other cluster sizes, standbys, sessions, format levels and `restore`.
 */

/* ── Bounds, which -D overrides ──────────────────────────────────────────────────────────────── */

#ifndef OPS
#define OPS 1 /* The length of the log: 1 to 3. */
#endif
#ifndef VOTES
#define VOTES 0 /* How often a replica leaves its view on votes. Restarts and replacements add further views. */
#endif
#ifndef RESTARTS
#define RESTARTS 0
#endif
#ifndef LATE_STARTS
#define LATE_STARTS 0 /* Further restarts, after which the state opens at any later time. */
#endif
#ifndef HANDOVERS
#define HANDOVERS 0
#endif
#ifndef DAMAGES
#define DAMAGES 0 /* Damaged journal slots. Each also restarts its replica. */
#endif
#ifndef LOSSES
#define LOSSES 0 /* Lost files, one at a time. */
#endif
#ifndef DISKS
#define DISKS 1 /* The disks on which damage and losses may fall. */
#endif
#ifndef SYNCS
#define SYNCS 0
#endif
#ifndef ROUNDS
#define ROUNDS 0 /* Rounds of reads whose messages take time: up to 4. Without any, a read is one step. */
#endif
#ifndef CALM
#define CALM 0 /* No fault or vote comes before this op is answered. Only random walks use this, to get further. */
#endif
#ifndef TRACE
#define TRACE 0 /* Prints the states. */
#endif
#ifdef BUG
#define HANDOVER_VIEWS 5 /* Room for `handover_too_far`. */
#else
#define HANDOVER_VIEWS 2
#endif
#define VIEW_MAX (1 + VOTES + RESTARTS + 2 * LATE_STARTS + HANDOVER_VIEWS * HANDOVERS + DAMAGES + 4 * LOSSES)
#if VIEW_MAX > 12 || OPS > 3 || ROUNDS > 4
#error "The model has room for 12 views, 3 ops and 4 rounds."
#endif

/* ── Switches: -DBUG=name breaks one rule, and -DBUG2=name another ───────────────────────────── */

mtype = {
  log_by_op, count_old_join, drop_unheld, older_log_nacks, nack_outranks_copy, voteless_not_asked,
  nack_faulty, trust_hidden_head, report_stale_header, header_by_word, head_from_old_message, head_from_backup,
  late_view_shortens, rebuilt_in_same_view, rebuilt_from_old_view, rebuilt_by_headers, any_pong_counts,
  sync_unguarded, sync_skips_vote, sync_keeps_old_headers, read_unconfirmed_view, read_index_too_low,
  handover_too_far, confirmation_serves_later, index_serves_later, asker_joins_open_round
}
#ifndef BUG
#define BUG 0
#endif
#ifndef BUG2
#define BUG2 0
#endif
#define BROKEN(rule) (BUG == rule || BUG2 == rule)

/* -DSEEK=lost passes over stale reads and stalls, which a broken rule may cause on the way to a loss. */
#ifndef SEEK
#define SEEK 0
#endif
#define SEEKS(kind) (SEEK == 0 || SEEK == kind)

/* ── Guides: -DGUIDE=name searches only the runs that keep a condition ───────────────────────── */

#ifndef GUIDE
#define GUIDE true
#endif
/* No write and no loss comes before the last vote. */
#define VOTES_FIRST (votes == VOTES || R[0].head + R[1].head + R[2].head + losses == 0)
/*
 * The first primary prepares one op alone and misses the second view, whose log replica 0 never leaves. An answer, a
 * restart, damage and the second vote come in that order.
 */
#define DEPOSED_PRIMARY (V[1].lastHead < 2 && (votes || R[0].head + R[2].head == 0) && R[1].logView != 2 && \
  R[0].logView < 3 && (!restarts || answered[1]) && (!damages || restarts) && (votes < 2 || damages))

/* ── State ───────────────────────────────────────────────────────────────────────────────────── */

/* `awaiting` a head; `opening` only if a syncing replica stays out; `leaving` for a view that is not durable yet. */
mtype = { normal, changing, awaiting, opening, leaving }
mtype = { lost, stale, stuck }

typedef Replica {
  mtype status;
  unsigned view : 4; unsigned logView : 4;
  unsigned head : 2; unsigned commit : 2; unsigned executed : 2;
  unsigned trusted : 3;      /* The lowest op whose header the chain of checksums connects to the head. */
  unsigned acked : 4;        /* A primary's ops for which a follower has sent `prepare_ok`, as bits. */
  unsigned faulty : 4;       /* The slots that may have lost an acknowledged op, as bits. */
  unsigned savedCommit : 2;  /* The superblock's commit number. */
  unsigned checkpoint : 1;   /* 0, or op 1. That checkpoint is durable once op 2 has executed. */
  unsigned syncing : 1;      /* The checkpoint's blocks are missing. */
  unsigned closed : 1;       /* The state is not open yet. */
  unsigned voteless : 1;     /* The file replaces a lost one. */
  unsigned hit : 1;          /* The disk has had a fault. */
  byte header[OPS + 1];      /* The journal's table, by op. */
  byte slot[OPS + 1];        /* What the redundant header names. The prepare is there too, unless the slot is faulty. */
  byte recorded[OPS + 1]     /* The superblock's headers. */
}

/* A `join_view`. View 0 means that there is none. */
typedef Report {
  unsigned view : 4; unsigned logView : 4; unsigned head : 2; unsigned commit : 2;
  unsigned present : 4; unsigned nack : 4; unsigned progress : 3;
  byte header[OPS + 1]
}

/* What the primary of a view has sent. */
typedef View {
  unsigned begun : 1; unsigned firstHead : 2; unsigned firstHeader : 4; unsigned firstCommit : 2; /* Its `view`. */
  unsigned lastHead : 2;
  unsigned summons : 4; /* The view that it has handed over to. */
  byte parent[OPS + 1]; byte named[OPS + 1] /* The fields `parent` and `commit` of its prepares. */
}

Replica R[3];
Report sent[3];
View V[VIEW_MAX + 1];
byte answered[OPS + 1];            /* The prepares that clients were told about. */
byte heard, highest, recoverTo;    /* Of the replacement: the peers that have answered it, and their highest view. */
byte votes, restarts, lateStarts, handovers, damages, losses, syncs;
byte x, y;                         /* The step's replica, and its peer, op or view. */
bit all;                           /* The step's larger form. */
mtype verdict;

/* Scratch, which is no part of a state. */
hidden Report ends[3], none;
hidden byte chain[OPS + 1], known[OPS + 1], supplied[OPS + 1];
hidden byte r, op, w, id, wanted, count, top, newHead, newCommit, decided, missing, missingId, held, dropped, able;

#define IF(condition) if :: (condition) ->
#define ELSE :: else ->
#define END :: else fi
#define MAX(a, b) ((a) > (b) -> (a) : (b))
#define MIN(a, b) ((a) < (b) -> (a) : (b))
#define BIT(bits, i) ((bits) >> (i) & 1)
#define EACH_OP for (op : 1 .. OPS)
#define EACH_REPLICA for (r : 0 .. 2)
#define THIRD(a, b) ((6 - (a) - (b)) % 3)

#define STORMY (CALM == 0 || answered[CALM])
#define PRIMARY(a) (R[a].view % 3 == (a))
#define LEADS(a) (R[a].status == normal && PRIMARY(a))
#define FOLLOWS(a) (R[a].status == normal && !PRIMARY(a))
#define JOINED(a) (R[a].status == normal || R[a].status == changing)
#define LISTENS(a) (JOINED(a) || R[a].status == awaiting)
#define VOTER(a) (JOINED(a) && !R[a].voteless)
#define HAS_LOG(a) (JOINED(a) && R[a].logView == R[a].view)
#define TRUSTS(a, o) (R[a].trusted <= (o) && (o) <= R[a].head)
#define HOLDS(a, o, prepare) ((prepare) && R[a].slot[o] == (prepare) && !BIT(R[a].faulty, o))
#define HAS(a, o) HOLDS(a, o, R[a].header[o])
#define PARENT(o, prepare) V[prepare].parent[o]

/* ── The replica's own log (log/own-log.ts, log/recovered-log.ts) ────────────────────────────── */

/* Sets `known` to the headers that belong to the log. */
inline collect(a) {
  EACH_OP { known[op] = 0 };
  op = R[a].head;
  do
  :: op == 0 -> break
  :: else ->
    id = R[a].header[op];
    if
    :: op == R[a].head || op == R[a].checkpoint || BROKEN(report_stale_header) -> known[op] = id
    :: else ->
      IF(known[op + 1]) known[op] = (id == PARENT(op + 1, known[op + 1]) -> id : 0)
      ELSE known[op] = (id == R[a].logView || id == R[a].recorded[op] -> id : 0) fi
    fi;
    op--
  od
}

inline persist(a) {
  collect(a);
  EACH_OP { R[a].recorded[op] = known[op] };
  R[a].savedCommit = R[a].commit
}

/* Orders replicas by their executed ops. One that has not opened lacks even those that precede the model's op 1. */
#define PROGRESS(a) (R[a].closed && !R[a].checkpoint -> 0 : R[a].executed + 1)

inline describe(a, end) {
  collect(a);
  end.view = R[a].view; end.logView = R[a].logView; end.head = R[a].head; end.commit = MIN(R[a].commit, R[a].head);
  end.present = 0; end.nack = 0; end.progress = (LATE_STARTS -> PROGRESS(a) : 0);
  EACH_OP {
    end.header[op] = known[op];
    IF(known[op] && HAS(a, op)) end.present = end.present | 1 << op END;
    IF(R[a].commit < op && op <= R[a].head && !HAS(a, op) && (!BIT(R[a].faulty, op) || BROKEN(nack_faulty)))
      end.nack = end.nack | 1 << op
    END
  }
}

inline copyReport(from, to) {
  to.view = from.view; to.logView = from.logView; to.head = from.head; to.commit = from.commit;
  to.present = from.present; to.nack = from.nack; to.progress = from.progress;
  EACH_OP { to.header[op] = from.header[op] }
}

/* Replica x enters a view, and makes that durable. If it has a vote, it sends `join_view`. */
inline enter(next) {
  R[x].view = next; R[x].status = changing; R[x].acked = 0;
  persist(x);
  IF(!R[x].voteless) describe(x, sent[x]) END
}

inline clear(o) {
  R[x].slot[o] = 0; R[x].faulty = R[x].faulty & ~(1 << (o))
}

/* The faulty slots that may hide an op above the head. That of the checkpoint's op is next used a whole ring later. */
#define FAULTY_AHEAD(a) (R[a].faulty & (~1 << R[a].head | R[a].checkpoint << 1))

/* Replica x starts from its superblock and its journal. */
inline recover() {
  top = 0;
  EACH_OP { IF(R[x].recorded[op]) top = op END };
  R[x].head = R[x].checkpoint; R[x].executed = R[x].checkpoint; R[x].acked = 0;
  newCommit = R[x].savedCommit;
  for (op : R[x].checkpoint + 1 .. OPS) {
    id = R[x].slot[op];
    newCommit = MAX(newCommit, V[id].named[op]);
    IF(R[x].recorded[op]) dropped = id != R[x].recorded[op]
    ELSE dropped = id < R[x].logView && (op > top || op > R[x].savedCommit) fi;
    IF(id && dropped && BIT(R[x].faulty, op)) clear(op) END;
    R[x].header[op] = (R[x].recorded[op] || dropped -> R[x].recorded[op] : id);
    IF(R[x].header[op]) R[x].head = op END
  };
  R[x].commit = MAX(R[x].checkpoint, MIN(newCommit, R[x].head));
  if
  :: R[x].syncing && BROKEN(sync_skips_vote) -> R[x].status = opening
  :: else ->
    IF(FAULTY_AHEAD(x) && !BROKEN(trust_hidden_head)) R[x].status = awaiting
    ELSE
      IF(R[x].logView < R[x].view) R[x].status = changing; describe(x, sent[x])
      ELSE
        IF(PRIMARY(x)) enter(R[x].view + 1) ELSE R[x].status = normal fi
      fi
    fi
  fi
}

/* ── Choosing a log (view/new-log.ts) ────────────────────────────────────────────────────────── */

#define CANONICAL(i) (ends[i].view && ends[i].logView == top)
#define AGREES(i, o) (chain[o] && ends[i].header[o] == chain[o])
#define NACKS(i, o) ((o) > ends[i].head || BIT(ends[i].nack, o) || (ends[i].logView < top && \
  (ends[i].logView < (chain[o] -> chain[o] : top) || (ends[i].header[o] && !AGREES(i, o)) || \
  (ends[i].header[o] && BROKEN(older_log_nacks)))))

/* From `ends` and `supplied`: sets `decided` with `newHead`, `newCommit` and `chain`, or else what is `missing`. */
inline decide() {
  top = 0; newHead = 0; newCommit = 0; missing = 0;
  IF(BROKEN(log_by_op)) EACH_REPLICA { IF(ends[r].view) newHead = MAX(newHead, ends[r].head) END } END;
  EACH_REPLICA { IF(ends[r].view && ends[r].head >= newHead) top = MAX(top, ends[r].logView) END };
  EACH_REPLICA {
    IF(ends[r].view) newCommit = MAX(newCommit, ends[r].commit) END;
    IF(CANONICAL(r))
      newHead = MAX(newHead, ends[r].head);
      EACH_OP { newCommit = MAX(newCommit, V[ends[r].header[op]].named[op]) }
    END
  };

  /* A header is the one that its successor names. Only beneath a gap does a canonical replica's word count. */
  EACH_OP { chain[op] = 0 };
  op = newHead;
  do
  :: op == 0 -> break
  :: else ->
    wanted = (op < newHead -> PARENT(op + 1, chain[op + 1]) : 0);
    IF(BROKEN(header_by_word))
      EACH_REPLICA { IF(CANONICAL(r) && !chain[op]) chain[op] = ends[r].header[op] END }
    END;
    IF(!chain[op] && wanted == supplied[op]) chain[op] = wanted END;
    EACH_REPLICA {
      IF(ends[r].view && !chain[op] && (wanted -> ends[r].header[op] == wanted : CANONICAL(r)))
        chain[op] = ends[r].header[op]
      END
    };
    op--
  od;

  /* An op in doubt stays if a replica has it. Otherwise it goes if a nack quorum denies it or an op before it. */
  dropped = 0;
  op = newCommit + 1;
  do
  :: op > newHead || missing -> break
  :: else ->
    count = 0; held = chain[op] && supplied[op] == chain[op];
    EACH_REPLICA {
      IF(ends[r].view && NACKS(r, op)) count++ END;
      IF(ends[r].view && AGREES(r, op) && BIT(ends[r].present, op) && (CANONICAL(r) || !BROKEN(older_log_nacks)))
        held = 1
      END
    };
    dropped = dropped || count >= 2 || BROKEN(drop_unheld);
    IF(held && !(count >= 2 && BROKEN(nack_outranks_copy))) op++
    ELSE
      IF(dropped) newHead = op - 1 ELSE missing = op fi
    fi
  od;
  IF(!missing && newHead >= newCommit && newHead && !chain[newHead]) missing = newHead END;
  missingId = chain[missing];
  IF(missing && !missingId && missing < OPS) missingId = PARENT(missing + 1, chain[missing + 1]) END;
  decided = !missing && newHead >= newCommit
}

/* Sets `held` if some journal has that prepare intact. */
inline findCopy(o, prepare) {
  held = HOLDS(0, o, prepare) || HOLDS(1, o, prepare) || HOLDS(2, o, prepare)
}

/* ── Steps of the log ────────────────────────────────────────────────────────────────────────── */

inline write(o, prepare) {
  R[x].header[o] = prepare; R[x].slot[o] = prepare; R[x].faulty = R[x].faulty & ~(1 << (o))
}

inline sendPrepare() {
  w = R[x].view; y = R[x].head + 1;
  V[w].lastHead = y; V[w].parent[y] = R[x].header[y - 1]; V[w].named[y] = R[x].commit
}

#define mayPrepare(a) (LEADS(a) && R[a].head < OPS)
inline prepare() {
  printf("prepare %d", x);
  sendPrepare(); R[x].head = y; write(y, w)
}

/* The primary sends a prepare, and loses power before its own write. */
#define mayPrepareAndCrash(a) (restarts < RESTARTS && STORMY && mayPrepare(a))
inline prepareAndCrash() {
  printf("prepare-and-crash %d", x);
  restarts++; sendPrepare(); recover()
}

/* A follower gets op y of its view, perhaps beyond a gap. */
#define mayAccept(a, o) (FOLLOWS(a) && MAX(R[a].head, V[R[a].view].firstHead) < (o) && (o) <= V[R[a].view].lastHead)
inline accept() {
  w = R[x].view;
  printf("deliver %d %d %d", x, y, w);
  R[x].head = y; R[x].commit = MAX(R[x].commit, V[w].named[y]); write(y, w)
}

/* A prepare arrives whose header the chain has. */
#define mayRepair(a, o) (HAS_LOG(a) && TRUSTS(a, o) && !HAS(a, o))
inline repair() {
  w = R[x].header[y];
  printf("deliver %d %d %d", x, y, w);
  IF(FOLLOWS(x) && w == R[x].view) R[x].commit = MAX(R[x].commit, V[w].named[y]) END;
  write(y, w)
}

/* Peer y sends the next header that the chain needs. */
#define WANTED(a) PARENT(R[a].trusted, R[a].header[R[a].trusted])
#define mayGetHeader(a, p) (HAS_LOG(a) && R[a].trusted > R[a].checkpoint + 1 && R[p].status != opening && \
  !R[p].checkpoint && R[p].header[R[a].trusted - 1] == WANTED(a))
inline getHeader() {
  printf("get-header %d %d", x, y);
  R[x].header[R[x].trusted - 1] = WANTED(x)
}

/* An acknowledgement of the next op arrives, and the primary answers the client. */
#define mayCommit(a) (LEADS(a) && BIT(R[a].acked, R[a].commit + 1))
inline commitNext() {
  printf("commit %d", x);
  R[x].commit++;
  op = R[x].commit;
  R[x].acked = R[x].acked ^ 1 << op;
  IF(answered[op] && answered[op] != R[x].header[op]) verdict = lost ELSE answered[op] = R[x].header[op] fi
}

#define mayHeartbeat(a, p) (LEADS(p) && FOLLOWS(a) && R[a].view == R[p].view && R[a].commit < R[p].commit)
inline heartbeat() {
  printf("heartbeat %d %d", x, y);
  R[x].commit = R[y].commit
}

/* The primary answers a read once follower y has confirmed its view (reads/read-index.ts). */
#define CONFIRMS(p, a) (FOLLOWS(p) && !R[p].voteless && R[p].view == R[a].view)
#define mayRead(a, p) (SEEKS(stale) && LEADS(a) && (CONFIRMS(p, a) || BROKEN(read_unconfirmed_view)) && \
  (R[a].commit >= V[R[a].view].firstHead || BROKEN(read_index_too_low)))
inline read() {
  printf("read %d %d", x, y);
  IF(R[x].commit < OPS && answered[R[x].commit + 1]) verdict = stale END
}

/* ── Overlapping rounds of reads (reads/read-index.ts) ───────────────────────────────────────── */

#if ROUNDS
/* Rounds are numbered across all replicas, and the number stands for the nonce. View 0 means that it is not open. */
typedef Round {
  unsigned owner : 2; unsigned view : 4; unsigned index : 2;
  unsigned needed : 2;  /* The last op that was answered when its read arrived. */
  unsigned replied : 1; /* A confirmation, or the primary's index, is on its way. */
  unsigned via : 3      /* Of a follower's round: the primary's round that will answer it. */
}
Round Q[5];
byte rounds;

#define IS_OPEN(a, n) (Q[n].owner == (a) && Q[n].view == R[a].view && R[a].status == normal)

inline beginRound() {
  rounds++;
  Q[rounds].owner = x; Q[rounds].view = R[x].view;
  IF(PRIMARY(x)) Q[rounds].index = MAX(R[x].commit, V[R[x].view].firstHead) END
}

/* A read arrives at any replica. */
#define mayBeginRead(a) (rounds < ROUNDS && R[a].status == normal && !R[a].closed && !R[a].syncing)
inline beginRead() {
  printf("begin-read %d", x);
  beginRound();
  EACH_OP { IF(answered[op]) Q[rounds].needed = op END }
}

/* The question of a follower's round y reaches the primary. */
#define mayRelay(a, n) (rounds < ROUNDS && LEADS(a) && Q[n].view == R[a].view && Q[n].owner != (a) && !Q[n].via)
inline relay() {
  printf("relay %d %d", x, y);
  Q[y].via = rounds + 1;
  for (w : 1 .. rounds) { IF(BROKEN(asker_joins_open_round) && IS_OPEN(x, w)) Q[y].via = w END };
  beginRound()
}

/* The question of a primary's round y reaches a follower. */
#define mayConfirm(a, n) (FOLLOWS(a) && !R[a].voteless && Q[n].view == R[a].view && Q[n].owner == Q[n].view % 3 && \
  !Q[n].replied)
inline confirm() {
  printf("confirm %d %d", x, y);
  Q[y].replied = 1
}

/* The answer to round y arrives, and ends the earlier rounds too. A read sees at least its index. */
#define mayEndRound(a, n) (IS_OPEN(a, n) && Q[n].replied && (!PRIMARY(a) || R[a].commit >= Q[n].index))
inline endRound() {
  printf("end-round %d %d", x, y);
  top = ((PRIMARY(x) -> BROKEN(confirmation_serves_later) : BROKEN(index_serves_later)) -> rounds : y);
  id = Q[y].index;
  R[x].commit = MAX(R[x].commit, id);
  for (w : 1 .. top) {
    IF(IS_OPEN(x, w))
      IF(PRIMARY(x)) id = Q[w].index END;
      IF(MAX(id, R[x].executed) < Q[w].needed) verdict = stale END;
      for (r : 1 .. rounds) { IF(Q[r].via == w) Q[r].replied = 1; Q[r].index = id END };
      Q[w].owner = 0; Q[w].view = 0; Q[w].index = 0; Q[w].needed = 0; Q[w].replied = 0; Q[w].via = 0
    END
  };
  skip
}
#endif

/* ── Steps of the view change (view/view-change.ts) ──────────────────────────────────────────── */

/* Peer y votes to leave its view. Replica x follows it there, and adds its own vote. */
#define mayLeave(a, p) (votes < VOTES && STORMY && VOTER(a) && VOTER(p) && R[p].view >= R[a].view)
inline leave() {
  printf("leave %d %d", x, y);
  votes++; enter(R[y].view + 1)
}

/* A `join_view` counts unless the receiver knows that its sender has no vote. */
#define COUNTS(p, a) (sent[p].view && !(R[p].voteless && BIT(heard, a)))
#define mayJoin(a, p) (JOINED(a) && !R[a].voteless && sent[p].view > R[a].view && sent[p].view % 3 != (a) && COUNTS(p, a))
inline join() {
  printf("join %d %d", x, y);
  enter(sent[y].view)
}

/* A new primary gets the report of y, or both reports. It asks all peers for the prepares that it waits for. */
#define VIEW_OF(p, a) (BROKEN(count_old_join) -> MAX(sent[p].view, R[a].view) : sent[p].view)
#define mayChoose(a, p) (VIEW_OF(p, a) % 3 == (a) && VIEW_OF(p, a) >= R[a].view && VIEW_OF(p, a) > R[a].logView && \
  VOTER(a) && !R[a].syncing && COUNTS(p, a))
#define mayChooseFromAll(a, p) (mayChoose(a, p) && sent[THIRD(a, p)].view == sent[p].view && COUNTS(THIRD(a, p), a))
#define EXECUTED_MORE(p, a) (ends[p].view && ends[p].progress > PROGRESS(a))
inline choose() {
  printf("choose %d %d", x, y);
  IF(all) printf(" %d", THIRD(x, y)) END;
  EACH_OP { supplied[op] = 0 };
  ends[THIRD(x, y)].view = 0;
  copyReport(sent[y], ends[y]);
  /* Both reports may arrive while the view becomes durable. Later, the second counts only if the first fails. */
  IF(VIEW_OF(y, x) > R[x].view) enter(sent[y].view); able = all ELSE able = 0 fi;
  describe(x, ends[x]);
  do
  :: IF(able) copyReport(sent[THIRD(x, y)], ends[THIRD(x, y)]); all = 0; able = 0 END;
    decide();
    IF(decided || (!all && (!missingId || BROKEN(voteless_not_asked)))) break END;
    IF(all) able = 1 ELSE supplied[missing] = missingId fi
  od;
  all = 0;
  /* While its state opens, it passes the view on if a peer has executed more. */
  IF(decided && R[x].closed && (EXECUTED_MORE(y, x) || EXECUTED_MORE(THIRD(x, y), x)))
    decided = 0; enter(R[x].view + 1)
  END;
  IF(decided)
    EACH_OP { IF(op > newHead) R[x].header[op] = 0 END };
    op = newHead;
    do
    :: op > R[x].checkpoint && chain[op] -> R[x].header[op] = chain[op]; op--
    :: else -> break
    od;
    R[x].head = newHead; R[x].logView = R[x].view; R[x].commit = MAX(R[x].commit, newCommit);
    EACH_OP { R[x].recorded[op] = 0 };
    persist(x)
  END
}

/* Replica x gets a `view` of view w: a log that ends with the prepare `id` of `newHead`, and `newCommit`. */
inline onView() {
  IF(R[x].status == normal && R[x].view == w)
    top = (BROKEN(late_view_shortens) && newHead >= R[x].executed -> MIN(newHead, R[x].head) : R[x].head)
  ELSE
    top = 0;
    IF(newHead < R[x].executed) verdict = lost END;
    IF(R[x].voteless) recoverTo = (R[x].status == awaiting -> newHead : MIN(recoverTo, newHead)); highest = 0 END
  fi;
  R[x].head = MAX(top, newHead); R[x].commit = MAX(R[x].commit, newCommit);
  EACH_OP { IF(op > R[x].head) R[x].header[op] = 0 END };
  op = newHead;
  do
  :: op > top -> R[x].header[op] = id; id = PARENT(op, id); op--
  :: else -> break
  od;
  IF(R[x].status != normal || R[x].view != w)
    R[x].view = w; R[x].logView = w; R[x].status = normal; R[x].acked = 0;
    persist(x)
  END
}

/* The `view` with which view y began arrives. A replica with an uncertain head needs a newer view than its own. */
#define mayAdopt(a, v) (V[v].begun && (v) % 3 != (a) && (v) >= R[a].view && (JOINED(a) -> \
  R[a].logView < (v) || (BROKEN(late_view_shortens) && R[a].head > V[v].firstHead) : \
  R[a].status == awaiting && !R[a].voteless && ((v) > R[a].view || BROKEN(head_from_old_message))))
inline adopt() {
  printf("adopt %d %d", x, y);
  w = y; newHead = V[w].firstHead; id = V[w].firstHeader; newCommit = V[w].firstCommit;
  onView()
}

/* Peer y answers `get_view`. A replica that has forgotten its head or its file trusts only a primary. */
#define HAS_STATE(a) (!R[a].syncing && !R[a].closed)
#define OFFERS(p) (R[p].status == normal && HAS_STATE(p) && R[p].trusted <= R[p].checkpoint + 1)
#define ALL_HEARD(a) (heard == (7 ^ 1 << (a)))
#define NOTHING_AFTER(a, v) (BROKEN(rebuilt_from_old_view) || \
  (ALL_HEARD(a) && (v) >= highest + (BROKEN(rebuilt_in_same_view) -> 0 : 3)))
#define mayAsk(a, p) (OFFERS(p) && R[p].view >= R[a].view && R[p].view % 3 != (a) && LISTENS(a) && \
  (PRIMARY(p) || ((VOTER(a) || BROKEN(head_from_backup)) && R[p].head >= R[a].executed)) && \
  (!R[a].voteless || JOINED(a) || NOTHING_AFTER(a, R[p].view)))
#define mayLearn(a, p) (mayAsk(a, p) && \
  (!FOLLOWS(a) || R[a].view < R[p].view || R[a].head < R[p].head || R[a].commit < MIN(R[p].commit, R[p].head)))
inline ask() {
  printf("ask %d %d", x, y);
  w = R[y].view; newHead = R[y].head; id = R[y].header[newHead]; newCommit = MIN(R[y].commit, newHead);
  onView()
}

/* ── Handing over (fitness/handover.ts) ──────────────────────────────────────────────────────── */

/* The primary summons the others to the next view of y, whatever state y is in. Its own disk has yet to follow. */
#define mayHandOver(a, p) (handovers < HANDOVERS && STORMY && LEADS(a))
inline handOver() {
  printf("hand-over %d %d", x, y);
  handovers++; w = R[x].view;
  V[w].summons = w + (3 + y - x) % 3 + (BROKEN(handover_too_far) -> 3 : 0);
  R[x].status = leaving; R[x].acked = 0
}

/* Its disk finishes. A restart before that finds the old view. */
#define maySave(a) (R[a].status == leaving)
inline save() {
  printf("save %d", x);
  enter(V[R[x].view].summons)
}

/* The summons from the primary of view y arrives. It counts unless the third replica is known to have no vote. */
#define mayObey(a, v) (V[v].summons > R[a].view && (v) % 3 != (a) && VOTER(a) && \
  !(R[THIRD(a, (v) % 3)].voteless && BIT(heard, a)))
inline obey() {
  printf("obey %d %d %d", x, y % 3, V[y].summons);
  enter(V[y].summons)
}

/* ── Faults ──────────────────────────────────────────────────────────────────────────────────── */

#define MAY_HIT(a) (STORMY && (R[a].hit || R[0].hit + R[1].hit + R[2].hit < DISKS))
#define RUNS(a) (!R[a].voteless && R[a].status != opening)

#define mayRestart(a) (restarts < RESTARTS && STORMY && RUNS(a))
inline restart() {
  printf("restart %d", x);
  restarts++; recover()
}

/* The replica joins with its journal alone (open-replica.ts). */
#define mayStartLate(a) (lateStarts < LATE_STARTS && STORMY && RUNS(a) && !R[a].syncing)
inline startLate() {
  printf("start-late %d", x);
  lateStarts++; R[x].closed = 1; recover()
}

#define mayOpen(a) (R[a].closed)
inline open() {
  printf("open %d", x);
  R[x].closed = 0
}

/* The prepare of op y is damaged, and with `all` its redundant header too. */
#define mayDamageSlot(a, o) (damages < DAMAGES && RUNS(a) && MAY_HIT(a) && (o) > R[a].checkpoint)
#define mayDamagePrepare(a, o) (mayDamageSlot(a, o) && R[a].slot[o])
inline damage() {
  IF(all) printf("damage-slot %d %d", x, y); R[x].slot[y] = 0 ELSE printf("damage-prepare %d %d", x, y) fi;
  damages++; all = 0; R[x].hit = 1; R[x].faulty = R[x].faulty | 1 << y;
  recover()
}

/* ── Replacing a lost file (membership/peer-watch.ts) ────────────────────────────────────────── */

#define mayLose(a) (losses < LOSSES && MAY_HIT(a) && !R[0].voteless && !R[1].voteless && !R[2].voteless)
inline lose() {
  printf("lose %d", x);
  losses++;
  R[x].status = awaiting; R[x].voteless = 1; R[x].hit = 1;
  R[x].view = 0; R[x].logView = 0; R[x].head = 0; R[x].commit = 0; R[x].executed = 0; R[x].acked = 0;
  R[x].faulty = 0; R[x].savedCommit = 0; R[x].checkpoint = 0; R[x].syncing = 0; R[x].closed = 0;
  EACH_OP { R[x].header[op] = 0; R[x].slot[op] = 0; R[x].recorded[op] = 0 }
}

/* Peer y gets the replacement's ping, and answers with its view once that is durable. */
#define NEW_FILE(a) (R[a].voteless && R[a].status == awaiting)
#define UNHEARD(a, p) (NEW_FILE(a) && !BIT(heard, p) && R[p].status != leaving && R[p].status != opening)
#ifdef WALK
/* The code first brings both peers to the same view. Searches leave that out, and so allow more than the code does. */
#define mayHear(a, p) (UNHEARD(a, p) && (!heard || R[p].view == highest))
#else
#define mayHear(a, p) UNHEARD(a, p)
#endif
inline hear() {
  printf("hear %d %d", x, y);
  heard = heard | 1 << y; highest = MAX(highest, R[y].view)
}

/* A pong from the first view arrives, which answered the lost file. */
#define mayHearOld(a, p) (BROKEN(any_pong_counts) && mayHear(a, p))
inline hearOld() {
  printf("hear-old %d %d", x, y);
  heard = heard | 1 << y; highest = MAX(highest, 1)
}

/* The replacement asks peer y for a view that its lost file cannot have entered, and that it does not lead itself. */
#define ASKED(a) (highest + (highest % 3 == (a) -> 4 : 3))
#define maySummon(a, p) (NEW_FILE(a) && ALL_HEARD(a) && JOINED(p) && R[p].view < ASKED(a))
inline summon() {
  printf("summon %d %d", x, y);
  w = ASKED(x); x = y;
  enter(w)
}

/* ── State sync (repair/state-sync.ts, repair/peer-checkpoints.ts) ───────────────────────────── */

/* A stuck follower gives up its checkpoint for that of y, if both peers are ahead. It rejoins with its journal. */
#define RANK(a) (4 * R[a].checkpoint + 2 - (a))
#define AHEAD(p, a) (HAS_STATE(p) && !NEW_FILE(p) && RANK(p) > RANK(a))
#define maySync(a, p) (syncs < SYNCS && FOLLOWS(a) && !R[a].voteless && !R[a].closed && R[a].commit > R[a].executed && \
  mayAsk(a, p) && R[p].checkpoint > R[a].executed && (AHEAD(THIRD(a, p), a) || BROKEN(sync_unguarded)))
inline sync() {
  printf("sync %d %d", x, y);
  syncs++;
  R[x].view = R[y].view; R[x].logView = R[y].view; R[x].savedCommit = MIN(R[y].commit, R[y].head);
  R[x].checkpoint = 1; R[x].syncing = 1; R[x].header[1] = R[y].header[1];
  IF(R[x].slot[1] && BIT(R[x].faulty, 1)) clear(1) END;
  IF(!BROKEN(sync_keeps_old_headers)) EACH_OP { R[x].recorded[op] = R[y].header[op] } END;
  recover()
}

/* The blocks arrive from y. */
#define COMPLETE(p) (R[p].checkpoint && !R[p].syncing)
#define mayFetch(a, p) (R[a].syncing && COMPLETE(p))
inline fetch() {
  printf("fetch %d %d", x, y);
  R[x].syncing = 0;
  IF(R[x].status == opening) R[x].status = normal END
}

/* ── What replicas do by themselves, and what must hold ──────────────────────────────────────── */

/*
 * If the faults ended now, could the cluster serve again? That takes an election among the voters, a primary with a
 * complete checkpoint, and a copy of every op above it. Faults on two disks may destroy those. The election must then
 * still find a copy that is left.
 */
#define REPAIRS(a) (R[a].voteless && R[a].status == normal) /* It may yet regain its vote. */
#define mayHeal (SEEKS(stuck) && (damages || losses || syncs))
inline heal() {
  printf("heal");
  able = 0;
  EACH_OP { supplied[op] = 0 };
  EACH_REPLICA {
    ends[r].view = 0;
    IF(VOTER(r) || maySave(r) || (R[r].status == opening && (COMPLETE(0) || COMPLETE(1) || COMPLETE(2))))
      describe(r, ends[r]); able++;
      IF(!R[r].syncing) y = MAX(y, R[r].checkpoint + 1) END /* The first op that the best primary has to execute. */
    END
  };
  IF(able >= 2 && y)
    do
    :: decide();
      findCopy(missing, missingId);
      IF(held && BROKEN(voteless_not_asked) && !REPAIRS(0) && !REPAIRS(1) && !REPAIRS(2)) verdict = stuck END;
      IF(held && !verdict) supplied[missing] = missingId ELSE break fi
    od;
    op = newHead; id = chain[op];
    do
    :: decided && op >= y -> findCopy(op, id); decided = held; id = PARENT(op, id); op--
    :: else -> break
    od
  ELSE decided = 0 fi;
  IF(!decided && DISKS == 1) verdict = stuck END
}

/* Replica x follows the chain, executes, begins its view, acknowledges, or regains its vote, as far as it can. */
inline settle() {
  op = R[x].head;
  do
  :: op > R[x].checkpoint + 1 && R[x].header[op - 1] == PARENT(op, R[x].header[op]) -> op--
  :: else -> break
  od;
  R[x].trusted = MAX(op, R[x].checkpoint + 1);

  op = R[x].executed + 1;
  do
  :: op <= R[x].commit && HAS_LOG(x) && HAS_STATE(x) && TRUSTS(x, op) && HAS(x, op) ->
    IF(R[x].header[op] != answered[op]) verdict = lost END;
    R[x].executed = op; op++
  :: else -> break
  od;
  IF(R[x].executed >= 2) R[x].checkpoint = 1; R[x].trusted = MAX(R[x].trusted, 2) END;

  /* The log is whole up to `top`. */
  top = (R[x].voteless -> R[x].checkpoint : R[x].executed);
  EACH_OP {
    IF(op == top + 1 && TRUSTS(x, op) && (HAS(x, op) || (R[x].voteless && BROKEN(rebuilt_by_headers)))) top++ END
  };
  w = R[x].view;
  IF(R[x].status == changing && HAS_LOG(x) && !R[x].closed && R[x].executed == R[x].commit && top == R[x].head)
    R[x].status = normal;
    V[w].begun = 1; V[w].firstHead = top; V[w].firstHeader = R[x].header[top]; V[w].firstCommit = R[x].commit;
    V[w].lastHead = top
  END;
  IF(R[x].voteless && R[x].status == normal && top >= recoverTo)
    R[x].voteless = 0; R[x].hit = 0; heard = 0; recoverTo = 0;
    persist(x)
  END;

  r = w % 3;
  IF(R[x].status == normal)
    EACH_OP {
      IF(BIT(FAULTY_AHEAD(x), op)) clear(op) END;
      IF(r != x && LEADS(r) && R[r].view == w && op > R[r].commit && TRUSTS(x, op) && HAS(x, op))
        R[r].acked = R[r].acked | 1 << op
      END
    }
  END
}

/* The primary of the newest log has every answered op. */
inline checkPrimary() {
  top = MAX(R[0].logView, MAX(R[1].logView, R[2].logView));
  r = top % 3;
  IF(LEADS(r) && R[r].view == top)
    EACH_OP { IF(answered[op] && R[r].header[op] != answered[op]) verdict = lost END }
  END
}

/* Erases what can have no more effect, so that fewer states differ. */
#define PAST(a, v) (R[a].view > (v) || NEW_FILE(a) && !BROKEN(rebuilt_in_same_view) && !BROKEN(rebuilt_from_old_view))
inline forget() {
  EACH_REPLICA {
    w = sent[r].view;
    IF(w && (R[w % 3].view > w || R[w % 3].logView == w) && !BROKEN(count_old_join)) copyReport(none, sent[r]) END;
    IF(damages + losses == DAMAGES + LOSSES) R[r].hit = 0 END;
    IF(OPS < 3 && restarts + lateStarts + damages + syncs == RESTARTS + LATE_STARTS + DAMAGES + SYNCS)
      EACH_OP { R[r].recorded[op] = 0 };
      R[r].savedCommit = 0
    END
  };
  w = 1;
  do
  :: w < VIEW_MAX && PAST(0, w) && PAST(1, w) && PAST(2, w) ->
    V[w].begun = 0; V[w].firstHead = 0; V[w].firstHeader = 0; V[w].firstCommit = 0; V[w].lastHead = 0;
    IF(PAST(0, V[w].summons - 1) && PAST(1, V[w].summons - 1) && PAST(2, V[w].summons - 1)) V[w].summons = 0 END;
    w++
  :: else -> break
  od;
  x = 0; y = 0
}

/* Per replica: status, view/log view, executed/commit, and the log. `-` marks a header without its prepare. */
inline printState() {
  EACH_REPLICA {
    printf(" | %e", R[r].status);
    IF(R[r].voteless) printf(",voteless") END;
    IF(R[r].syncing) printf(",syncing") END;
    IF(R[r].closed) printf(",closed") END;
    IF(R[r].status != opening)
      printf(" %d/%d %d/%d", R[r].view, R[r].logView, R[r].executed, R[r].commit);
      for (op : 1 .. R[r].head) {
        IF(op <= R[r].checkpoint) printf(" c")
        ELSE printf(" %d", R[r].header[op]); IF(!HAS(r, op)) printf("-") END fi
      }
    END
  };
  printf("\n");
  IF(verdict) printf("%e\n", verdict) END
}

/* ── The search: any step whose condition holds, for any replica x and any peer, op or view y ── */

#define TRY(may, a, b) :: may(a, b) -> x = a; y = b
#define ONE(may) if :: may(0) -> x = 0 :: may(1) -> x = 1 :: may(2) -> x = 2 fi
#define PAIR(may) if TRY(may, 0, 1) TRY(may, 0, 2) TRY(may, 1, 0) TRY(may, 1, 2) TRY(may, 2, 0) TRY(may, 2, 1) fi
#define EACH(may, b, last) :: (b) <= (last) && may(0, b) -> x = 0; y = b :: (b) <= (last) && may(1, b) -> x = 1; y = b \
  :: (b) <= (last) && may(2, b) -> x = 2; y = b
#define OP(may) if EACH(may, 1, OPS) EACH(may, 2, OPS) EACH(may, 3, OPS) fi
#define ROUND(may) if EACH(may, 1, rounds) EACH(may, 2, rounds) EACH(may, 3, rounds) EACH(may, 4, rounds) fi
#define VIEWS(may, b) EACH(may, b, VIEW_MAX) EACH(may, b + 1, VIEW_MAX) EACH(may, b + 2, VIEW_MAX)
#define VIEW(may) if VIEWS(may, 1) VIEWS(may, 4) VIEWS(may, 7) VIEWS(may, 10) fi

active proctype cluster() {
  d_step {
    EACH_REPLICA { R[r].status = normal; R[r].view = 1; R[r].logView = 1; R[r].trusted = 1 };
    V[1].begun = 1
  };
  do
  :: atomic {
      GUIDE;
      if
      :: ONE(mayPrepare); d_step { prepare() }
      :: OP(mayAccept); d_step { accept() }
      :: ONE(mayCommit); d_step { commitNext() }
      :: OP(mayRepair); d_step { repair() }
      :: PAIR(mayGetHeader); d_step { getHeader() }
      :: PAIR(mayHeartbeat); d_step { heartbeat() }
#if ROUNDS
      :: ONE(mayBeginRead); d_step { beginRead(); skip }
      :: ROUND(mayRelay); d_step { relay() }
      :: ROUND(mayConfirm); d_step { confirm() }
      :: ROUND(mayEndRound); d_step { endRound() }
#else
      :: PAIR(mayRead); d_step { read() }
#endif
      :: PAIR(mayLeave); d_step { leave() }
      :: PAIR(mayJoin); d_step { join() }
      :: if :: PAIR(mayChoose) :: PAIR(mayChooseFromAll); all = 1 fi; d_step { choose() }
      :: VIEW(mayAdopt); d_step { adopt() }
      :: PAIR(mayLearn); d_step { ask() }
      :: PAIR(mayHandOver); d_step { handOver() }
      :: ONE(maySave); d_step { save() }
      :: VIEW(mayObey); d_step { obey() }
      :: ONE(mayStartLate); d_step { startLate() }
      :: ONE(mayOpen); d_step { open() }
      :: ONE(mayRestart); d_step { restart() }
      :: ONE(mayPrepareAndCrash); d_step { prepareAndCrash() }
      :: if :: OP(mayDamagePrepare) :: OP(mayDamageSlot); all = 1 fi; d_step { damage() }
      :: ONE(mayLose); d_step { lose(); skip }
      :: PAIR(mayHear); d_step { hear() }
      :: PAIR(mayHearOld); d_step { hearOld() }
      :: PAIR(maySummon); d_step { summon() }
      :: PAIR(maySync); d_step { sync() }
      :: PAIR(mayFetch); d_step { fetch() }
      :: mayHeal; d_step { heal() }
      fi;
      d_step { settle(); checkPrimary(); forget(); IF(TRACE) printState() END; assert(!verdict) }
    }
  od
}
