/* Closing: store/close.go, close_rows.go, cancel.go, sweep.go. */

#define CLOSING(id) ((jobs & SET(id)) && job[id].closing)

/* startSQL: the seeds are marked. */
inline startSQL(seeds, as) {
	for (k : 1 .. JOBS) {
		if
		:: (rows & jobs & seeds & SET(k)) && !job[k].closing -> job[k].closing = as
		:: else
		fi
	}
}

/* finishableSQL: m = those of the rows that do not run, and all of whose live children are in m too. With `closed`, they or their parents must be closing. */
#ifdef MUTANT_NO_SECOND_LOOK
#define STOPPED(id) (job[id].state != Running || (late & SET(id)))
#else
#define STOPPED(id) (job[id].state != Running)
#endif

inline finishableSQL(closed) {
	m = 0;
	for (i : 1 .. JOBS) {
		k = JOBS + 1 - i;
		n = 0;
		for (p : k + 1 .. JOBS) {
			n = n + (PARENT(p) == k && (m & SET(p)) -> 1 : 0)
		}
		m = m | ((rows & jobs & SET(k)) && STOPPED(k) && job[k].pending == n && (!closed || job[k].closing || CLOSING(PARENT(k))) -> SET(k) : 0)
	}
}

/* failUpSQL: finalizers that would fail and end one after another are marked, from the highest id down. */
inline failUpSQL() {
	finishableSQL(false);
	for (i : 1 .. JOBS) {
		k = JOBS + 1 - i;
		p = PARENT(k);
		if
		:: (m & SET(k)) && job[k].closing == Dead && (m & SET(p)) && job[p].on_dead == Fail && !job[p].closing -> job[p].closing = Dead
		:: else
		fi
	}
}

/* handOnSQL: closings go down to the rows that cannot end where they stand, through any number of levels. */
inline handOnSQL() {
	for (k : 1 .. JOBS) {
		if
		:: (rows & jobs & SET(k)) && CLOSING(PARENT(k)) ->
#ifndef MUTANT_NO_HAND_ON
			if
			:: !job[k].closing && (job[k].state == Running || job[k].pending) -> job[k].closing = job[PARENT(k)].closing
			:: else
			fi;
#endif
			assert(job[k].closing || (job[k].state != Running && !job[k].pending))	/* a closing finalizer's children end, or are marked */
		:: else
		fi
	}
}

/* endSQL: what closes, or whose parent does, ends if it does not run and all its live children end with it. Children move first. */
inline endSQL() {
	finishableSQL(true);
	for (i : 1 .. JOBS) {
		k = JOBS + 1 - i;
		if
		:: m & SET(k) ->
			assert(job[k].state != Running && !job[k].pending);	/* what runs is asked to stop, and not taken from its worker */
			above = (job[k].closing -> job[k].closing : job[PARENT(k)].closing);
			move(k, above)
		:: else
		fi
	}
}

/* closeRows: one transaction of a cancellation, or of a sweep, which has no seeds. The rows and their parents are locked, but for one that died and
 * came back while the lock step waited. That one is `late`: the statements lock it themselves, and look again when they have it. As that is out of
 * order it may deadlock, and be repeated (`again`): here it gives up at once if it would have to wait. */
inline closeRows(seeds, as) {
	do
	:: rows ->
		lockSQL(rows, rows);
		lockDeadSQL(rows);
		atomic {
			d_step {
				late = rows & jobs & ~mine;
				parentsOf(late);
				late = (late | above) & jobs & ~mine
			}
		};
		atomic {
			late = late & jobs;
			if
			:: late & held ->
				d_step { rollback() };
				!(late & held)
			:: else ->
				d_step {
					held = held | late;
					mine = mine | late;
					printf("closes %d, seeds %d\n", rows, seeds);
					rows = rows & mine;
					if
					:: seeds -> startSQL(seeds, as)
					:: else -> failUpSQL()
					fi;
					handOnSQL();
					endSQL();
					commit();
					rows = 0
				}
			fi;
			late = 0
		}
	:: else -> break
	od
}

/* What a sweep visits. sweepDown: children of closing finalizers that are not marked yet, and their descendants. sweepUp: closing jobs that can end, and
 * (upwardSQL) their ancestors that are closing or would fail, with the other descendants of these. */
#define OPEN_CHILD(id) ((jobs & SET(id)) && !job[id].closing && CLOSING(PARENT(id)))
#define OPEN_BELOW(id, ids) ((jobs & SET(id)) && !job[id].closing && ((ids) & SET(PARENT(id))))
#define ENDABLE(id) (CLOSING(id) && job[id].state != Running && !job[id].pending)
#define VISITS(id) (OPEN_CHILD(id) || ENDABLE(id))
#define CLOSING_TREES (VISITS(1) || VISITS(2) || VISITS(3) || VISITS(4) || VISITS(5) || VISITS(6))

inline openChildrenSQL() {
	rows = 0;
	above = 0;
	for (k : 1 .. JOBS) {
		rows = rows | (OPEN_CHILD(k) || OPEN_BELOW(k, rows) -> SET(k) : 0)
	}
	for (k : 1 .. JOBS) {
		m = (rows -> 0 : ENDABLE(k));
		above = above | (m -> SET(k) : 0)
	}
	for (i : 1 .. JOBS) {
		k = JOBS + 1 - i;
		p = PARENT(k);
		above = above | ((above & SET(k)) && (jobs & SET(p)) && (job[p].closing || (job[p].on_dead == Fail && job[k].closing != Cancelled)) -> SET(p) : 0)
	}
	for (k : 1 .. JOBS) {
		above = above | (OPEN_BELOW(k, above) -> SET(k) : 0)
	}
	rows = rows | above
}
