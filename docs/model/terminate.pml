/* Termination: cancellation and its cascade. A terminating job has jobs.closing set. */

#define TERMINATING(id) ((jobs & SET(id)) && job[id].closing)

/* startTerminationSQL marks the seeds as terminating. */
inline startTerminationSQL(seeds, as) {
	for (k : 1 .. JOBS) {
		if
		:: (rows & jobs & seeds & SET(k)) && !job[k].closing -> job[k].closing = as
		:: else
		fi
	}
}

/* finishableSQL: m = the rows that are not running and whose live children are all in m. With `only_terminating`, each
 * row or its parent must be terminating. */
#ifdef MUTANT_NO_RECHECK
#define STOPPED(id) (job[id].state != Running || (late & SET(id)))
#else
#define STOPPED(id) (job[id].state != Running)
#endif

inline finishableSQL(only_terminating) {
	m = 0;
	for (i : 1 .. JOBS) {
		k = JOBS + 1 - i;
		n = 0;
		for (p : k + 1 .. JOBS) {
			n = n + (PARENT(p) == k && (m & SET(p)) -> 1 : 0)
		}
		m = m | ((rows & jobs & SET(k)) && STOPPED(k) && job[k].pending == n && (!only_terminating || job[k].closing || TERMINATING(PARENT(k))) -> SET(k) : 0)
	}
}

/* propagateUpSQL marks the finalizers that would fail in turn, from the highest id down. */
inline propagateUpSQL() {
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

/* propagateDownSQL cascades termination, through any number of levels, to the rows that cannot end at once. */
inline propagateDownSQL() {
	for (k : 1 .. JOBS) {
		if
		:: (rows & jobs & SET(k)) && TERMINATING(PARENT(k)) ->
#ifndef MUTANT_NO_PROPAGATION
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

/* endJobsSQL ends each job that is terminating or has a terminating parent, if it is not running and all of its live
 * children end with it. Children move first. */
inline endJobsSQL() {
	finishableSQL(true);
	for (i : 1 .. JOBS) {
		k = JOBS + 1 - i;
		if
		:: m & SET(k) ->
			assert(job[k].state != Running && !job[k].pending);	/* a running job is asked to stop, never taken from its worker */
			found_parents = (job[k].closing -> job[k].closing : job[PARENT(k)].closing);
			move(k, found_parents)
		:: else
		fi
	}
}

/* terminate is one transaction of a cancellation, or of a cascade, which has no seeds. The rows and their parents are
 * locked, except a job that died and was restored while the lock step waited. That job is `late`: the statements lock
 * it themselves and then recheck it. Since this is out of order, the real transaction may deadlock and be retried; the
 * model rolls back at once if it would have to wait. */
inline terminate(seeds, as) {
	do
	:: rows ->
		lockSQL(rows, rows);
		lockDeadSQL(rows);
		atomic {
			d_step {
				late = rows & jobs & ~own_locks;
				parentsOf(late);
				late = (late | found_parents) & jobs & ~own_locks
			}
		};
		atomic {
			late = late & jobs;
			if
			:: late & all_locks ->
				d_step { rollback() };
				!(late & all_locks)
			:: else ->
				d_step {
					all_locks = all_locks | late;
					own_locks = own_locks | late;
					printf("terminates %d, seeds %d\n", rows, seeds);
					rows = rows & own_locks;
					if
					:: seeds -> startTerminationSQL(seeds, as)
					:: else -> propagateUpSQL()
					fi;
					propagateDownSQL();
					endJobsSQL();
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
#define UNMARKED_CHILD(id) ((jobs & SET(id)) && !job[id].closing && TERMINATING(PARENT(id)))
#define UNMARKED_BELOW(id, ids) ((jobs & SET(id)) && !job[id].closing && ((ids) & SET(PARENT(id))))
#define ENDABLE(id) (TERMINATING(id) && job[id].state != Running && !job[id].pending)
#define VISITS(id) (UNMARKED_CHILD(id) || ENDABLE(id))
#define CASCADE_PENDING (VISITS(1) || VISITS(2) || VISITS(3) || VISITS(4) || VISITS(5) || VISITS(6))

inline listCascadeRows() {
	rows = 0;
	found_parents = 0;
	for (k : 1 .. JOBS) {
		rows = rows | (UNMARKED_CHILD(k) || UNMARKED_BELOW(k, rows) -> SET(k) : 0)
	}
	for (k : 1 .. JOBS) {
		m = (rows -> 0 : ENDABLE(k));
		found_parents = found_parents | (m -> SET(k) : 0)
	}
	for (i : 1 .. JOBS) {
		k = JOBS + 1 - i;
		p = PARENT(k);
		found_parents = found_parents | ((found_parents & SET(k)) && (jobs & SET(p)) && (job[p].closing || (job[p].on_dead == Fail && job[k].closing != Cancelled)) -> SET(p) : 0)
	}
	for (k : 1 .. JOBS) {
		found_parents = found_parents | (UNMARKED_BELOW(k, found_parents) -> SET(k) : 0)
	}
	rows = rows | found_parents
}
