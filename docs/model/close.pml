/* Termination: cancellation and its cascade. A terminating job has jobs.closing set. */

#define CLOSING(id) ((jobs & SET(id)) && job[id].closing)

/* startSQL marks the seeds as terminating. */
inline startSQL(seeds, as) {
	for (k : 1 .. JOBS) {
		if
		:: (rows & jobs & seeds & SET(k)) && !job[k].closing -> job[k].closing = as
		:: else
		fi
	}
}

/* finishableSQL: m = the rows that are not running and whose live children are all in m. With `closed`, each row or its
 * parent must be terminating. */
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

/* failUpSQL marks the finalizers that would fail in turn, from the highest id down. */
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

/* handOnSQL cascades termination, through any number of levels, to the rows that cannot end at once. */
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
			assert(job[k].closing || (job[k].state != Running && !job[k].pending))	/* a terminating finalizer's children end, or are marked */
		:: else
		fi
	}
}

/* endSQL ends each job that is terminating or has a terminating parent, if it is not running and all of its live
 * children end with it. Children move first. */
inline endSQL() {
	finishableSQL(true);
	for (i : 1 .. JOBS) {
		k = JOBS + 1 - i;
		if
		:: m & SET(k) ->
			assert(job[k].state != Running && !job[k].pending);	/* a running job is asked to stop, never taken from its worker */
			above = (job[k].closing -> job[k].closing : job[PARENT(k)].closing);
			move(k, above)
		:: else
		fi
	}
}

/* closeRows is one transaction of a cancellation, or of a cascade, which has no seeds. The rows and their parents are
 * locked, except a job that died and was restored while the lock step waited. That job is `late`: the statements lock
 * it themselves and then recheck it. Since this is out of order, the real transaction may deadlock and be retried; the
 * model rolls back at once if it would have to wait. */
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

/* The rows that a cascade visits. Downward: the unmarked children of terminating finalizers, and their descendants.
 * Upward: terminating jobs that can end, their ancestors that are terminating or would fail, and those ancestors' other
 * descendants. */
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
