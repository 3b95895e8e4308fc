/*
 * How peers refuse an old copy or a clone of a data file (docs/protocol/replication.md), for the model checker Spin.
 * `npm run model` checks it.
 *
 * One replica has two machines. Machine 0 has the original file. Machine 1 gets a copy of it at any moment, while the
 * original runs or not. Either may then start, crash and restart, alone or beside the other. So a move, a restored
 * snapshot and a clone are all runs of this model. The replica has two peers, which may crash too.
 *
 * replication.pml shows that a quorum keeps every answered write that one of its members has. So a log is one bit here:
 * whether it has the last answered write. A quorum without it loses it, and commits another op under its number.
 *
 * The runs of this model, of rebuilds.pml and of strays.pml are not replayed, so the simulator checks that the code has
 * the same rules. The three have no time. So they do not show how old a copy must be, nor that a running original keeps
 * its place against a clone. They also leave out copies of a process's memory, and peers that are rebuilt or rolled
 * back themselves.
 */

/* ── Bounds, which -D overrides. Writes, elections and pings have none. ──────────────────────── */

#ifndef STARTS
#define STARTS 2 /* Of both machines together. The original already runs. */
#endif
#ifndef MARKS
#define MARKS 1 /* How often the machines raise a mark. */
#endif
#ifndef PEER_RESTARTS
#define PEER_RESTARTS 0
#endif
#ifndef LATE
#define LATE 0 /* 1: any one ping may arrive again at any later time. */
#endif
#ifndef TRACE
#define TRACE 0 /* Prints the steps. */
#endif
#if STARTS > 6 || MARKS > 7
#error "The model has room for 6 starts and 7 marks."
#endif

/* ── Switches: -DBUG=name breaks one rule, or takes one excuse away ──────────────────────────── */

mtype = {
  count_without_mark, mark_without_count, mark_unaccepted, mark_while_vetting, no_vetting, refusal_forgotten,
  start_sent_early, mark_sent_early, ack_before_start_stored, connection_trusted, late_refusal_stops,
  vetting_start_remembered, unexcused_snapshot, unexcused_clone, unexcused_own_marks
}
#ifndef BUG
#define BUG 0
#endif
#define BROKEN(rule) (BUG == rule)

/* -DSEEK=lost passes over the other verdicts, which a broken rule may cause on the way to a loss. */
#ifndef SEEK
#define SEEK 0
#endif

/* ── State ───────────────────────────────────────────────────────────────────────────────────── */

mtype = { lost, voted, refused }

/* What a ping carries. The lowest bit of an id is its machine, which only the judge may use. */
typedef Start { unsigned count : 3; unsigned id : 4; unsigned base : 3; unsigned mark : 3 }

typedef Machine {
  Start now;                 /* The count and the mark are in the file. */
  unsigned current : 1;      /* The file has the last answered write. */
  unsigned refusal : 1;      /* In the file. */
  unsigned up : 1;
  unsigned awaited : 2;      /* The peers that it reaches within its vetting and that have yet to answer, as bits. */
  /* Only switches set these. */
  unsigned accepted : 1;     /* A peer has admitted this start. */
  unsigned unsavedCount : 1; /* A crash takes the last raise back. */
  unsigned unsavedMark : 1;
  /* Only the judge uses the rest. */
  unsigned ran : 1;          /* It has been past its vetting since the copy was taken. */
  unsigned earned : 3;       /* The marks that it has raised by the rules since then. */
  unsigned exposed : 1;      /* It has reached a peer that knew it to be behind. */
  unsigned outran : 1        /* It has reached a peer that had heard a mark which it lacks. */
}

typedef Peer {
  Start heard; Start kept;   /* In memory, and in its file. Neither has a base. */
  unsigned current : 1;
  unsigned link : 2;         /* The machine whose connection speaks for the replica, or NOBODY. */
  unsigned partner : 1;      /* For the judge: the machine and the count of its last acknowledgement. */
  unsigned partnerCount : 3
}

Machine M[2];
Peer P[2];
Start late;
bit copied, lateVetting;
byte copiedMark, starts, marks, peerRestarts;
byte x, y; /* The step's machine, and its peer or peers. */
mtype verdict;

#define NOBODY 2
#define IF(condition) if :: (condition) ->
#define ELSE :: else ->
#define END :: else fi
#define BIT(bits, i) ((bits) >> (i) & 1)
#define VETTED(m) (M[m].up && M[m].awaited == 0)

inline find(kind) { IF(SEEK == 0 || SEEK == kind) verdict = kind END }

inline assign(to, from) { to.count = from.count; to.id = from.id; to.mark = from.mark }

/* ── The judge ───────────────────────────────────────────────────────────────────────────────── */

/* How many marks a peer has heard that the other machine raised after the copy was taken. */
#define LACKED(p, m) (copied && P[p].heard.id % 2 != m && P[p].heard.mark > copiedMark -> \
  P[p].heard.mark - copiedMark : 0)
/*
 * A peer knows a file to be behind if it has heard more of those marks than the file has earned itself, or if it has
 * exchanged an acknowledgement with the other machine, and this file has been started no more often than that one.
 */
#define KNOWS(p, m) (LACKED(p, m) > M[m].earned || P[p].partner != m && P[p].partnerCount >= M[m].now.count)
#define CAUGHT(m, p) (M[m].exposed || KNOWS(p, m) || BIT(M[m].awaited, 1 - p) && KNOWS(1 - p, m))
/* The copies that the fault model names, because no peer can tell them from a file that has crashed. */
#define EXCUSED(m) (M[m].outran -> !BROKEN(unexcused_own_marks) : \
  (M[1 - m].up -> !BROKEN(unexcused_clone) : !BROKEN(unexcused_snapshot)))

/* Machine x and peer y act as a quorum. */
inline judgeQuorum() {
  IF(CAUGHT(x, y)) find(voted) END;
  IF(!M[x].current && !P[y].current && (CAUGHT(x, y) || !EXCUSED(x))) find(lost) END
}

/* ── Machines ────────────────────────────────────────────────────────────────────────────────── */

#define mayCopy (!copied)
inline copy() {
  printf("copy");
  copied = 1;
  M[1].now.count = M[0].now.count - M[0].unsavedCount; M[1].now.mark = M[0].now.mark - M[0].unsavedMark;
  M[1].current = M[0].current;
  M[0].ran = VETTED(0);
  copiedMark = M[1].now.mark
}

/* The vetting ends when the peers y, at least one, have answered. Another answers too late, if at all. */
#define mayStart(m) (starts < STARTS && !M[m].up && !M[m].refusal && (m == 0 || copied))
inline start() {
  printf("start %d %d", x, y);
  starts++;
  M[x].up = 1; M[x].awaited = y;
  M[x].now.count++; M[x].now.base = M[x].now.mark;
  /* A machine uses each count once, unless a crash can take it back. */
  M[x].now.id = x + (BROKEN(start_sent_early) -> 2 * starts : 0);
  M[x].unsavedCount = BROKEN(start_sent_early)
}

inline stop() {
  M[x].now.count = M[x].now.count - M[x].unsavedCount; M[x].now.mark = M[x].now.mark - M[x].unsavedMark;
  M[x].up = 0; M[x].accepted = 0; M[x].awaited = 0; M[x].unsavedCount = 0; M[x].unsavedMark = 0;
  M[x].now.id = 0; M[x].now.base = 0;
  IF(P[0].link == x) P[0].link = NOBODY END;
  IF(P[1].link == x) P[1].link = NOBODY END
}

#define mayCrash(m) M[m].up
inline crash() { printf("crash %d", x); stop() }

#define mayRaise(m) (marks < MARKS && M[m].up && !M[m].unsavedMark && \
  (VETTED(m) || BROKEN(mark_unaccepted) || BROKEN(mark_while_vetting) && M[m].accepted))
inline raise() {
  printf("mark %d", x);
  marks++;
  M[x].now.mark++;
  M[x].unsavedMark = BROKEN(mark_sent_early);
  IF(copied && VETTED(x)) M[x].earned++ END
}

#define maySave(m) (M[m].unsavedCount || M[m].unsavedMark)
inline save() { printf("save %d", x); M[x].unsavedCount = 0; M[x].unsavedMark = 0 }

/* ── Pings ───────────────────────────────────────────────────────────────────────────────────── */

#define SAME(a, b) (a.count == b.count && a.id == b.id)
#define ADMITS(known, ping) (SAME(known, ping) -> ping.mark >= known.mark : \
  (ping.count > known.count || BROKEN(mark_without_count)) && (ping.base >= known.mark || BROKEN(count_without_mark)))
/* A start that another peer may yet refuse must not turn this peer against the original. */
#define REMEMBERS(isVetting) (!(isVetting) || BROKEN(vetting_start_remembered) || BROKEN(no_vetting))

inline refuse() {
  printf(" refused");
  /* A file is correct as long as no other file has been able to act in its place. */
  IF(!M[1 - x].ran || !copied) find(refused) END;
  M[x].refusal = !BROKEN(refusal_forgotten);
  stop()
}

#define mayPing(m, p) M[m].up
inline ping() {
  printf("ping %d %d", x, y);
  IF(KNOWS(y, x)) M[x].exposed = 1 END;
  IF(LACKED(y, x)) M[x].outran = 1 END;
  IF(ADMITS(P[y].heard, M[x].now))
    IF(REMEMBERS(M[x].awaited)) assign(P[y].heard, M[x].now); P[y].link = x ELSE P[y].link = NOBODY fi;
    M[x].accepted = BROKEN(mark_while_vetting);
    M[x].awaited = M[x].awaited & ~(1 << y)
  ELSE refuse() fi
}

#define mayConnect(m, p) (BROKEN(connection_trusted) && M[m].up && P[p].link == 1 - m)
inline connect() { printf("connect %d %d", x, y); P[y].link = x }

#define mayDelay(m) (LATE && late.count == 0 && M[m].up)
inline delay() {
  printf("delay-ping %d", x);
  assign(late, M[x].now); late.base = M[x].now.base; lateVetting = M[x].awaited != 0
}

/* The answer goes to the process that runs on machine x now, which judges its own values by it. */
#define mayPingLate(m, p) (late.count != 0)
inline pingLate() {
  printf("late-ping %d %d", x, y);
  IF(ADMITS(P[y].heard, late))
    IF(REMEMBERS(lateVetting))
      IF(P[y].link != late.id % 2) P[y].link = NOBODY END;
      assign(P[y].heard, late)
    END
  ELSE
    IF(M[x].up && (!ADMITS(P[y].heard, M[x].now) || BROKEN(late_refusal_stops))) refuse() END
  fi
}

/* ── Peers and quorums ───────────────────────────────────────────────────────────────────────── */

inline keep() { printf("keep %d", y); assign(P[y].kept, P[y].heard) }

#define mayRestartPeer (peerRestarts < PEER_RESTARTS)
inline restartPeer() {
  printf("restart-peer %d", y);
  peerRestarts++;
  assign(P[y].heard, P[y].kept); P[y].link = NOBODY
}

#define mayElect(m, p) (P[p].link == m && (VETTED(m) || BROKEN(no_vetting)))
inline elect() {
  printf("elect %d %d", x, y);
  judgeQuorum()
}

#define mayWrite(m, p) (mayElect(m, p) && (SAME(P[p].kept, M[m].now) || BROKEN(ack_before_start_stored)))
inline write() {
  printf("write %d %d", x, y);
  judgeQuorum();
  M[x].current = 1; P[y].current = 1; M[1 - x].current = 0; P[1 - y].current = 0;
  P[y].partner = x; P[y].partnerCount = M[x].now.count
}

/* Erases what can have no more effect, so that fewer states differ. */
inline forget() {
  for (x : 0 .. 1) {
    IF(copied && VETTED(x)) M[x].ran = 1 END;
    IF(copied && !M[x].up && (starts == STARTS || M[x].refusal))
      M[x].now.count = 0; M[x].now.mark = 0; M[x].refusal = 1;
      M[x].current = 0; M[x].earned = 0; M[x].exposed = 0; M[x].outran = 0
    END
  };
  for (y : 0 .. 1) { IF(!mayRestartPeer) assign(P[y].kept, P[y].heard) END }
}

/* Each machine's count/mark, and each peer's heard and kept ones. `*` marks a file with the last answered write. */
inline printState() {
  for (x : 0 .. 1) {
    printf(" | %d/%d", M[x].now.count, M[x].now.mark);
    IF(M[x].current) printf("*") END;
    IF(!M[x].up) printf(" down") END;
    IF(M[x].awaited) printf(" vetting") END
  };
  for (x : 0 .. 1) {
    printf(" | %d/%d %d/%d", P[x].heard.count, P[x].heard.mark, P[x].kept.count, P[x].kept.mark);
    IF(P[x].current) printf("*") END
  };
  printf("\n");
  IF(verdict) printf("%e\n", verdict) END
}

/* ── The search: any step whose condition holds ──────────────────────────────────────────────── */

#define TRY(may, a, b) :: may(a, b) -> x = a; y = b
#define ONE(may) if :: may(0) -> x = 0 :: may(1) -> x = 1 fi
#define PAIR(may) if TRY(may, 0, 0) TRY(may, 0, 1) TRY(may, 1, 0) TRY(may, 1, 1) fi
#define PEER if :: y = 0 :: y = 1 fi

active proctype cluster() {
  d_step {
    M[0].up = 1; M[0].current = 1; M[0].now.count = 1;
    for (y : 0 .. 1) { P[y].heard.count = 1; P[y].kept.count = 1; P[y].partnerCount = 1; P[y].current = 1 };
    y = 0
  };
  do
  :: atomic {
      if
      :: PAIR(mayElect); d_step { elect() }
      :: PAIR(mayWrite); d_step { write() }
      :: mayCopy; d_step { copy() }
      :: PAIR(mayPing); d_step { ping() }
      :: mayRestartPeer; PEER; d_step { keep() }
      :: ONE(mayRaise); d_step { raise() }
      :: ONE(mayStart); if :: y = 3 :: y = 2 :: y = 1 fi; d_step { start() }
      :: ONE(mayCrash); d_step { crash() }
      :: ONE(maySave); d_step { save() }
      :: mayRestartPeer; PEER; d_step { restartPeer() }
      :: PAIR(mayConnect); d_step { connect() }
      :: ONE(mayDelay); d_step { delay() }
      :: PAIR(mayPingLate); d_step { pingLate() }
      fi;
      d_step {
        IF(TRACE) printState() END;
        forget();
        x = 0; y = 0;
        assert(!verdict)
      }
    }
  od
}
