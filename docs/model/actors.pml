/* The actors. Each is a process with one transaction at a time. One-shot operations end; the others loop forever. */

/* Store.Settle: each job completes, dies or is retried. */
inline settle() {
#ifdef RETRIES
	if
	:: true
	:: !spent -> retries = took
	fi;
#endif
#ifdef MUTANT_EARLY_COUNT
	d_step {
		for (k : 1 .. JOBS) {
			saw[_pid] = (took & SET(k) -> job[PARENT(k)].pending : saw[_pid])
		}
		skip
	};
#endif
#ifdef MUTANT_NO_LOCK_STEP		/* the one statement locks what it deletes, and then their parents */
	sees[_pid] = took & jobs;
	lock();
	atomic {
		d_step {
			parentsOf(took);
			sees[_pid] = above & jobs
		}
	};
	lock();
#else
	lockSQL(took, took & ~retries);
	lockDeadSQL(took & ~retries);
#endif
	atomic {
		if
		:: !retries ->
			if
			:: completes = took
#ifdef DEATHS
			:: dies = took
#endif
#ifdef BATCH
			:: completes = LOWEST(took); dies = took & ~completes
			:: dies = LOWEST(took); completes = took & ~dies
#endif
			fi
		:: else
		fi;
		d_step {
			printf("worker %d settles %d completed, %d dead, %d to retry\n", me, completes, dies, retries);
			completeSQL(completes);
			deadLetterSQL(dies);
			rescheduleSQL(retries);
			commit();
			drop();
#ifdef MUTANT_EARLY_COUNT
			saw[_pid] = 0;
#endif
			took = (dies | retries) & ~done;
			completes = 0;
			dies = 0;
			retries = 0
		}
	}
}

#ifdef LOCATED
/* A settle by row location: the parents are locked in order, and then the jobs with SKIP LOCKED. Any row may have
 * moved, and is then skipped too. */
inline settleLocated() {
	lockSQL(0, took);
	lockDeadSQL(took);
	atomic {
		if
		:: completes = took
		:: completes = took & ~LOWEST(took)
		fi;
		sees[_pid] = completes & jobs
	};
	lockFree();
	atomic {
		skip;
		d_step {
			printf("worker %d settles %d by location\n", me, completes & mine);
			completeSQL(completes & mine);
			commit();
			took = took & ~done;
			completes = 0
		}
	};
	if
	:: took -> settle()
	:: else
	fi
}
#endif

/* Store.FanOut, from the handler's slot. */
#define FANS_OUT (SPROUTS && took == SET(SPROUTER) && !(finalizers & SET(SPROUTER)))

inline fanOut() {
	sees[_pid] = took & jobs;
	lock();
	atomic {
		d_step {
			printf("worker %d fans out\n", me);
			fanOutSQL();
			commit();
			took = took & ~done
		}
	}
}

/* An outcome that was not written belongs either to a job that was asked to stop, which ends here, or to a lost claim. */
inline stopInstead() {
	if
	:: took ->
		lockSQL(took, took);
		lockDeadSQL(took);
		atomic {
			d_step {
				stopSQL(took);
				commit();
				took = 0
			}
		}
	:: else
	fi
}

#ifdef LEASES
/* Worker 1 may die, or miss a heartbeat. */
mtype lease = Good;
bool died, locked_worker;
#define HAS_LEASE(worker) ((worker) != 1 || lease == Good)
#endif

/* One slot of a worker. Its handlers always terminate. */
proctype Worker(byte me) {
	byte mine, took, completes, dies, retries;
	FENCES;
	do
	:: true ->
end:
#ifdef LEASES
		HAS_LEASE(me);			/* claimSQL sees it, and claims a moment later */
end2:
#endif
		atomic { claimSQL() };
		if
		:: took -> settle()
#ifdef LOCATED
		:: took -> settleLocated()
#endif
#ifdef LEASES
		:: me == 1 && !died -> died = true; break
#endif
		:: FANS_OUT -> fanOut()
		:: !took			/* claimed before */
		fi;
		stopInstead();
		d_step { remember() }
	od
}

#ifdef LEASES
proctype Lease() {
	bool late;
end:	do
	:: atomic { lease == Good && (died || !late) -> lease = Over; late = true }
	:: atomic { lease == Over && !died && !locked_worker -> lease = Good }		/* Store.Beat */
	:: lease == Gone -> break
	od
}

/* Store.Rescue, by a reaper. It finds workers whose lease has expired, and workers that hold jobs but have no row. */
#define NAMED(id) (job[id].worker_id == 1)
#define SILENT (lease == Over || (lease == Gone && (NAMED(1) || NAMED(2) || NAMED(3) || NAMED(4) || NAMED(5) || NAMED(6))))

inline heldBy() {
	took = 0;
	for (k : 1 .. JOBS) {
		took = took | ((jobs & SET(k)) && NAMED(k) -> SET(k) : 0)
	}
	ending();
	ends = m
}

/* m = the jobs that end instead of returning to their queue */
inline ending() {
	m = 0;
	for (k : 1 .. JOBS) {
		m = m | ((took & SET(k)) && (job[k].closing || job[k].attempt == MAX_ATTEMPTS) -> SET(k) : 0)
	}
}

inline lostBy() {
	for (k : 1 .. JOBS) {
		took = ((jobs & SET(k)) && NAMED(k) -> took : took & ~SET(k))
	}
	remember();
	dies = 0;
	for (k : 1 .. JOBS) {
		dies = dies | ((took & SET(k)) && job[k].attempt == MAX_ATTEMPTS -> SET(k) : 0)
	}
	retries = took & ~dies
}

proctype Rescuer() {
	byte mine, took, ends, dies, retries, me = 1;
	FENCES;
	do
	:: true ->
end:		SILENT;
		atomic {			/* locks the worker's row, and rechecks its lease */
			if
#ifdef MUTANT_RESCUE_BLINDLY
			:: true -> locked_worker = true
#else
			:: lease != Good -> locked_worker = true
			:: else
#endif
			fi
		};
		if
		:: locked_worker ->
			d_step { heldBy() };
			lockSQL(took, ends);
			lockDeadSQL(ends);
			atomic {
				d_step {
					lostBy();
					ending();
					if
					:: m & ~ends -> rollback()	/* the rows changed: retry */
					:: else ->
						printf("rescues %d, %d of them dead\n", took, dies);
						assert(lease != Good);
						deadLetterSQL(dies);
						rescheduleSQL(retries);
						stopSQL(took);
						lease = Gone;
						commit()
					fi;
					locked_worker = false;
					ends = 0;
					took = 0;
					dies = 0;
					retries = 0;
					remember()
				}
			}
		:: else
		fi
	od
}
#endif

/* The server crashes once, and loses the claims that were not yet on disk. */
proctype Crash() {
	byte mine;
end:	atomic {
		soft && !held ->
		d_step {
			printf("the server forgets the claims of %d\n", soft);
			for (k : 1 .. JOBS) {
				if
				:: soft & SET(k) ->
					job[k].state = Ready;
					job[k].worker_id = 0;
					job[k].claim_seq = job[k].claim_seq - 1;
					job[k].attempt = job[k].attempt - 1
				:: else
				fi
			}
			commit()
		}
	}
}

/* Store.Sweep, the cascade: run by a reaper, or by a worker whose settle reported a terminating tree. */
proctype Sweeper() {
	byte mine, rows, late;
	do
	:: true ->
end:		atomic {
			CLOSING_TREES ->
			d_step { openChildrenSQL() }
		};
		closeRows(0, 0)
	od
}

/* Store.Cancel, once, of a job and its descendants. The cascade finishes the rest. */
proctype Canceller(byte seed) {
	byte mine, rows, late;
end:	atomic {
		jobs & SET(seed) ->
		d_step {
			rows = SET(seed);
			for (k : seed .. JOBS) {
				rows = rows | ((jobs & SET(k)) && (rows & SET(PARENT(k))) -> SET(k) : 0)
			}
			skip
		}
	};
	closeRows(SET(seed), Cancelled)
}

/* The dead letters that an operator selects: one, or all. */
inline some(ids) {
	if
	:: dead_jobs & SET(1) -> ids = SET(1)
	:: dead_jobs & SET(2) -> ids = SET(2)
	:: dead_jobs & SET(3) -> ids = SET(3)
	:: dead_jobs & SET(4) -> ids = SET(4)
	:: dead_jobs & SET(5) -> ids = SET(5)
	:: dead_jobs & SET(6) -> ids = SET(6)
	:: dead_jobs & (dead_jobs - 1) -> ids = dead_jobs
	fi
}

/* Store.Restore, once. */
proctype Restorer() {
	byte mine, entries, trees, look, dies, locked, closes, back;
	bool intact, moved;
end:	atomic { some(entries) };
	do
	:: d_step {
			survey();
			dies = (intact -> look & dead_jobs : look);
			sees[_pid] = look & jobs
		};
		lock();						/* lockLiveSQL */
		sees[_pid] = dies & dead_jobs;
		lock();						/* lockInnerSQL */
		atomic { d_step { closingAboveSQL() } };
		d_step { decide() };
		if
		:: !moved && trees ->
			d_step { pickedSQL() };
			lock();
			atomic {
				d_step {
					restoreSQL();
					printf("restores %d with %d: %d\n", entries, back, !moved);
					if
					:: moved -> rollback()
					:: else -> commit()
					fi
				}
			}
		:: else -> d_step { rollback() }
		fi;
		if
		:: !moved -> break
		:: else					/* the rows changed: retry */
		fi
	od
}

/* Store.DeleteDead, once. */
#ifdef MUTANT_FINALIZERS_FIRST
#define HAS_DEAD(id) (finalizers & SET(id))
#else
#define HAS_DEAD(id) job[id].dead
#endif

inline deadPlacesSQL() {
	ids = ids & dead_jobs;
	parentsOf(ids);
	parents = above;
	first = 0;
	for (k : 1 .. JOBS) {
		first = first | ((ids & SET(k)) && HAS_DEAD(k) -> SET(k) : 0)
	}
	sees[_pid] = parents & jobs
}

proctype Deleter() {
	byte mine, ids, parents, first;
	bool moved;
end:	atomic { some(ids) };
	do
	:: d_step { deadPlacesSQL() };
		lock();						/* lockParentsSQL */
		sees[_pid] = (first | parents) & dead_jobs;
		lock();						/* the rows to delete, first those with dead children */
		sees[_pid] = ids & ~first & dead_jobs;
		lock();
		atomic {
			d_step {
				ids = ids & mine & dead_jobs;
				parentsOf(ids);
				moved = (above & (jobs | dead_jobs) & ~mine) != 0;
				printf("deletes %d: %d\n", ids, !moved);
				if
				:: moved -> rollback()
				:: else ->
					removeSQL(ids);
					commit()
				fi
			}
		};
		if
		:: !moved -> break
		:: else
		fi
	od
}

/* A purge removes a dead letter if it is locked, its parent is locked or has ended, and all of its children are removed
 * too. */
inline purgeable() {
	ids = ids & mine & dead_jobs;
	for (i : 1 .. JOBS) {
		k = JOBS + 1 - i;
		m = 0;
		for (n : k + 1 .. JOBS) {
			m = m + (PARENT(n) == k && (ids & SET(n)) -> 1 : 0)
		}
		if
		:: job[k].pending -> ids = ids & ~SET(k)
#ifndef MUTANT_PURGE_UNLOCKED
		:: SET(PARENT(k)) & (jobs | dead_jobs) & ~mine -> ids = ids & ~SET(k)
#endif
#ifndef MUTANT_PURGE_ORPHANS
		:: m < job[k].dead -> ids = ids & ~SET(k)
#endif
		:: else
		fi
	}
}

/* Store.PurgeDead, once. Any dead letter may have expired. A purge locks the same rows as a delete, but never waits. */
proctype Purger() {
	byte mine, ids, parents, first;
end:	atomic { some(ids) };					/* purgeableSQL */
	d_step { deadPlacesSQL() };
	lockFree();						/* lockParentsSQL */
	sees[_pid] = (first | parents) & dead_jobs;
	lockFree();						/* the rows to delete */
	sees[_pid] = ids & ~first & dead_jobs;
	lockFree();
	atomic {
		skip;
		d_step {
			purgeable();
			printf("purges %d\n", ids);
			removeSQL(ids);
			parentsOf(dead_jobs);
			assert(!(above & ids));			/* no orphan is left */
			commit();
			ids = 0;
			parents = 0;
			first = 0
		}
	}
}

/* Checks the final state, when no process can take a step. No lock is held, and no job is ready, running or
 * terminating. A job that still waits needs an operator to retry or delete a dead letter. */
proctype Judge() {
	timeout ->
	d_step {
		assert(!held);
		for (k : 1 .. JOBS) {
			assert(!(jobs & SET(k)) || (job[k].state == Waiting && !job[k].closing))
		}
		skip
	}
}
