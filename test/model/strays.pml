/*
 * Whose word refuses a data file (src/consensus/membership/peer-verdicts.ts), for the model checker Spin.
 * copies.pml says what it leaves out, and `npm run model` checks it.
 *
 * Files 0 to 2 are the correct ones of three replicas. Files from 3 on are strays: clones of replica 0 and 1, taken at the
 * first state. A stray may have run with other clones since, and then remembers their starts. It is down, or still runs.
 * Any two files of different replicas may meet at any time. Their pings cross, and so do the answers.
 */

#ifndef STRAYS
#define STRAYS 1
#endif
#ifndef STARTS
#define STARTS 2 /* Of all files together. */
#endif
#ifndef MARKS
#define MARKS 1 /* How often the files raise a mark, and the highest mark of the drill. */
#endif
#ifndef TRACE
#define TRACE 0 /* Prints the steps. */
#endif
#if STRAYS > 2 || STARTS > 5 || MARKS > 3
#error "The model has room for 2 strays, 5 starts and 3 marks."
#endif

/* -DBUG=name breaks one rule, or takes the excuse away. -DSEEK=refused passes over the other verdict. */
mtype = { stranger_believed, majority_ignored, stray_remembered, stranger_vets, unexcused_stray }
#ifndef BUG
#define BUG 0
#endif
#define BROKEN(rule) (BUG == rule)
#ifndef SEEK
#define SEEK 0
#endif

mtype = { voted, refused }

/* An id only tells the starts of a stray from those of its original. */
typedef Start { unsigned count : 3; unsigned id : 1; unsigned base : 3; unsigned mark : 3 }

typedef File {
  Start now;
  Start heard[3];           /* By replica. */
  unsigned up : 1;
  unsigned vetted : 1;
  unsigned refusal : 1;
  unsigned backers : 3;     /* The peers that have lately backed it, as bits. */
  /* Only the judge uses the rest. */
  unsigned together : 1;    /* It is correct, and has lately met another correct file. */
  unsigned drilled : 1      /* It is a stray that has run with others, and no plain old copy. */
}

#define FILES (3 + STRAYS)
File F[FILES];
bit mixed; /* For the judge: a correct file and a stray have approved of each other. copies.pml covers what follows. */
byte starts, marks;
byte x, y;
bit xAdmits, yAdmits, xVetted, yVetted;
mtype verdict;

#define IF(condition) if :: (condition) ->
#define ELSE :: else ->
#define END :: else fi
#define REPLICA(f) ((f) % 3)
#define STRAY(f) ((f) >= 3)
#define SAME(a, b) (a.count == b.count && a.id == b.id)
#define FOLLOWS(ping, known) (SAME(known, ping) -> ping.mark >= known.mark : \
  ping.count > known.count && ping.base >= known.mark)
#define ADMITS(f, other) FOLLOWS(F[other].now, F[f].heard[REPLICA(other)])
/* For the judge: f has heard the original of that stray raise a mark which the stray lacks. */
#define KNOWS(f, stray) (F[f].heard[REPLICA(stray)].id == 0 && F[f].heard[REPLICA(stray)].mark > F[stray].now.mark)

inline find(kind) { IF(SEEK == 0 || SEEK == kind) verdict = kind END }

inline stop(f) {
  F[f].up = 0; F[f].vetted = 0; F[f].backers = 0; F[f].together = 0; F[f].now.id = 0; F[f].now.base = 0
}

inline start() {
  printf("start %d", x);
  starts++;
  stop(x);
  F[x].up = 1; F[x].now.count++; F[x].now.id = STRAY(x); F[x].now.base = F[x].now.mark
}

/*
 * The fault model allows this only if the file runs with no other, and cannot know the stray to be behind. A stray that has
 * just booted may not even then refuse a file that takes part.
 */
inline judgeRefusal(f, by) {
  IF(!STRAY(f) && !mixed &&
     (!STRAY(by) || F[f].together || KNOWS(f, by) || (F[f].vetted && !F[by].vetted) || BROKEN(unexcused_stray)))
    find(refused)
  END
}

/*
 * File f has the other's ping and its answer. A pause changes nothing that this model has. Neither do the reports of
 * objectors: they only spare a file that this model refuses, or pause one.
 */
inline hear(f, other, admits, approves, isVetted) {
  IF(approves && (admits || BROKEN(stranger_vets)))
    IF(STRAY(f) && !F[f].vetted && !STRAY(other) && !mixed && F[f].heard[REPLICA(other)].id == 1 &&
       F[other].now.count == 1)
      find(voted) /* It has been vetted by a file whose clone has started later. */
    END;
    IF(isVetted || F[f].vetted)
      F[f].backers = F[f].backers | 1 << REPLICA(other); F[f].together = F[f].together || !STRAY(other)
    END;
    F[f].vetted = 1
  END;
  IF(admits && isVetted && (approves || BROKEN(stray_remembered)))
    F[f].heard[REPLICA(other)].count = F[other].now.count;
    F[f].heard[REPLICA(other)].id = F[other].now.id;
    F[f].heard[REPLICA(other)].mark = F[other].now.mark
  END;
  IF(!approves && (admits || BROKEN(stranger_believed)))
    IF(F[f].backers == 1 << REPLICA(other)) F[f].together = 0 END;
    F[f].backers = F[f].backers & ~(1 << REPLICA(other));
    IF(!F[f].vetted || (F[f].backers == 0 && isVetted) || BROKEN(majority_ignored))
      printf(" refuses-%d", f);
      judgeRefusal(f, other);
      F[f].refusal = 1
    END
  END
}

inline meet() {
  printf("meet %d %d", x, y);
  xAdmits = ADMITS(x, y); yAdmits = ADMITS(y, x); xVetted = F[x].vetted; yVetted = F[y].vetted;
  hear(x, y, xAdmits, yAdmits, yVetted);
  hear(y, x, yAdmits, xAdmits, xVetted);
  /* A plain old copy must still be refused by the first peer that knows better. */
  IF(STRAY(y) && !STRAY(x) && !F[y].drilled && !yVetted && !mixed && KNOWS(x, y) && !F[y].refusal) find(voted) END;
  IF(STRAY(x) != STRAY(y) && xAdmits && yAdmits) mixed = 1 END;
  IF(STRAY(x) && xAdmits && yAdmits) F[x].drilled = 1; F[y].drilled = 1 END;
  IF(F[x].refusal) stop(x) END;
  IF(F[y].refusal) stop(y) END
}

/* Each file's count and mark. */
inline printState() {
  for (x : 0 .. FILES - 1) {
    printf(" | %d/%d", F[x].now.count, F[x].now.mark);
    IF(!F[x].up) printf(" down") ELSE IF(!F[x].vetted) printf(" vetting") END fi
  };
  printf("\n");
  IF(verdict) printf("%e\n", verdict) END
}

/* Stray x has started once in the drill. Each other clone ran with it, or did not. */
inline drill() {
  F[x].drilled = 1; F[x].now.count = 2;
  select (y : 0 .. MARKS); F[x].now.mark = y;
  if :: F[x].up = 1; F[x].vetted = 1; F[x].now.id = 1 :: skip fi;
  for (starts : 0 .. 2) {
    if
    :: starts != REPLICA(x) ->
      select (y : 0 .. MARKS);
      F[x].heard[starts].count = 2; F[x].heard[starts].id = 1; F[x].heard[starts].mark = y
    :: skip
    fi
  }
}

active proctype cluster() {
  atomic {
    for (x : 0 .. FILES - 1) {
      F[x].now.count = 1;
      for (y : 0 .. 2) { F[x].heard[y].count = 1 };
      if :: !STRAY(x) -> F[x].up = 1; F[x].vetted = 1 :: STRAY(x) -> drill() :: STRAY(x) fi
    };
    x = 0; y = 0; starts = 0
  };
  do
  :: atomic {
      !mixed;
      select (x : 0 .. FILES - 1);
      select (y : x .. FILES - 1);
      if
      :: REPLICA(x) != REPLICA(y) && F[x].up && F[y].up; d_step { meet() }
      :: x == y && starts < STARTS && !F[x].refusal; d_step { start() }
      :: x == y && marks < MARKS && F[x].vetted; d_step { printf("mark %d", x); marks++; F[x].now.mark++ }
      :: x == y && F[x].backers != 0; d_step { printf("silence %d", x); F[x].backers = 0; F[x].together = 0 }
      :: else
      fi;
      d_step {
        IF(TRACE) printState() END;
        x = 0; y = 0; xAdmits = 0; yAdmits = 0; xVetted = 0; yVetted = 0;
        assert(!verdict)
      }
    }
  od
}
