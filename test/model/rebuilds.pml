/*
 * Why an abandoned rebuild stays refused (src/consensus/membership/peer-files.ts), for the model checker Spin.
 * copies.pml says what it leaves out, and `npm run model` checks it.
 *
 * One replica has its original file 0, and `recover` makes further files on other machines, whose clocks show any time.
 * No machine is ever lost: each may pause for any time, and go on. The replica has two peers, which may crash.
 *
 * As in copies.pml, a log is one bit: whether it has the last answered write.
 */

#ifndef RECOVERS
#define RECOVERS 2
#endif
#ifndef TIMES
#define TIMES 4 /* The creation times that a file can have. */
#endif
#ifndef TRACE
#define TRACE 0 /* Prints the steps. */
#endif
#if RECOVERS > 3 || TIMES > 7
#error "The model has room for 3 replacements and 7 times."
#endif

/* -DBUG=name breaks one rule. -DSEEK=lost passes over the other verdict. */
mtype = { begun_rebuild_advances, same_time_displaces, answers_outlive_time, answer_before_file_stored }
#ifndef BUG
#define BUG 0
#endif
#define BROKEN(rule) (BUG == rule)
#ifndef SEEK
#define SEEK 0
#endif

mtype = { lost, voted }
/* A rebuild has `begun` once both peers have answered. That fixes the log which it must fetch before it is `voting`. */
mtype = { asking, begun, voting, stopped }

typedef File {
  mtype phase;
  unsigned time : 3;
  unsigned answered : 2; /* The peers that have accepted it, as bits. */
  unsigned current : 1   /* It has the last answered write, or will fetch it. */
}

/* A file's id is its number and its time. */
typedef Peer {
  unsigned file : 2; unsigned time : 3;
  unsigned keptFile : 2; unsigned keptTime : 3;
  unsigned current : 1
}

File F[RECOVERS + 1];
Peer P[2];
byte recovers;
byte newest; /* For the judge: the file whose rebuild began last. */
byte x, y;   /* The step's file, and its peer or time. */
byte other;
mtype verdict;

#define IF(condition) if :: (condition) ->
#define ELSE :: else ->
#define END :: else fi
#define REMEMBERS(p, f) (P[p].file == f && P[p].time == F[f].time)
#define REPLACES(f, p) (f > 0 && F[f].time + BROKEN(same_time_displaces) > P[p].time)

inline find(kind) { IF(SEEK == 0 || SEEK == kind) verdict = kind END }

inline recover() {
  printf("recover %d", y);
  recovers++;
  F[recovers].phase = asking; F[recovers].time = y
}

inline keep() { P[y].keptFile = P[y].file; P[y].keptTime = P[y].time }

inline ping() {
  printf("ping %d %d", x, y);
  if
  :: REMEMBERS(y, x) || REPLACES(x, y) ->
    P[y].file = x; P[y].time = F[x].time;
    IF(!BROKEN(answer_before_file_stored)) keep() END;
    IF(F[x].phase == asking)
      F[x].answered = F[x].answered | 1 << y;
      F[x].current = F[x].current | P[y].current;
      IF(F[x].answered == 3) F[x].phase = begun; F[x].answered = 0; newest = x END
    END
  :: else ->
    printf(" refused");
    IF(F[x].phase == asking || F[x].phase == begun && BROKEN(begun_rebuild_advances))
      /* The file may only seem older than the one that it replaces. Its peers' answers were for the earlier id. */
      IF(F[x].time < TIMES) F[x].time++ END;
      IF(F[x].phase == asking && !BROKEN(answers_outlive_time)) F[x].answered = 0; F[x].current = 0 END
    ELSE F[x].phase = stopped fi
  fi
}

inline write() {
  printf("write %d %d", x, y);
  IF(x != newest) find(voted) END;
  IF(!F[x].current && !P[y].current) find(lost) END;
  for (other : 0 .. RECOVERS) { F[other].current = other == x };
  P[y].current = 1; P[1 - y].current = 0
}

/* Each file's phase and time, and the file that each peer remembers. `*` marks those with the last answered write. */
inline printState() {
  for (x : 0 .. recovers) { printf(" | %e %d", F[x].phase, F[x].time); IF(F[x].current) printf("*") END };
  for (x : 0 .. 1) { printf(" | %d", P[x].file); IF(P[x].current) printf("*") END };
  printf("\n");
  IF(verdict) printf("%e\n", verdict) END
}

active proctype cluster() {
  d_step {
    F[0].phase = voting; F[0].time = 1; F[0].current = 1;
    for (y : 0 .. 1) { P[y].time = 1; P[y].current = 1; keep() };
    y = 0
  };
  do
  :: atomic {
      select (x : 0 .. recovers);
      select (y : 0 .. 1);
      if
      :: F[x].phase == voting && REMEMBERS(y, x); d_step { write() }
      :: F[x].phase == begun && REMEMBERS(y, x); d_step { printf("catch-up %d %d", x, y); F[x].phase = voting }
      :: F[x].phase != stopped; d_step { ping() }
      :: x == 0 && y == 0 && recovers < RECOVERS; select (y : 1 .. TIMES); d_step { recover() }
      :: x == 0; d_step { printf("restart-peer %d", y); P[y].file = P[y].keptFile; P[y].time = P[y].keptTime }
      :: else
      fi;
      d_step { IF(TRACE) printState() END; x = 0; y = 0; other = 0; assert(!verdict) }
    }
  od
}
