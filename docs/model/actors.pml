/* The actors. Each is a process with one transaction at a time. One-shot operations end; the others loop forever. */

/* settle.Settle: each job completes, dies or is retried. */
inline settle() {
#ifdef RETRIES
	if
	:: true
	:: !exhausted -> retries = batch
	fi;
#endif
#ifdef MUTANT_EARLY_COUNT
	d_step {
		for (k : 1 .. JOBS) {
			early_pending[_pid] = (batch & SET(k) -> job[PARENT(k)].pending : early_pending[_pid])
		}
		skip
	};
#endif
#ifdef MUTANT_NO_LOCK_STEP		/* the one statement locks what it deletes, and then their parents */
	to_lock[_pid] = batch & jobs;
	lock();
	atomic {
		d_step {
			parentsOf(batch);
			to_lock[_pid] = found_parents & jobs
		}
	};
	lock();
#else
	lockSQL(batch, batch & ~retries);
	lockDeadSQL(batch & ~retries);
#endif
	atomic {
		if
		:: !retries ->
			if
			:: completes = batch
#ifdef DEATHS
			:: dies = batch
#endif
#ifdef BATCH
			:: completes = LOWEST(batch); dies = batch & ~completes
			:: dies = LOWEST(batch); completes = batch & ~dies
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
			untrackClaims();
#ifdef MUTANT_EARLY_COUNT
			early_pending[_pid] = 0;
#endif
			batch = (dies | retries) & ~written;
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
	lockSQL(0, batch);
	lockDeadSQL(batch);
	atomic {
		if
		:: completes = batch
		:: completes = batch & ~LOWEST(batch)
		fi;
		to_lock[_pid] = completes & jobs
	};
	lockSkipLocked();
	atomic {
		skip;
		d_step {
			printf("worker %d settles %d by location\n", me, completes & own_locks);
			completeSQL(completes & own_locks);
			commit();
			batch = batch & ~written;
			completes = 0
		}
	};
	if
	:: batch -> settle()
	:: else
	fi
}
#endif

#ifdef CALLER_TX
byte completing;	/* the jobs whose rescue lock a completion holds */

/* settle.CompleteTx of one child. The call takes the rescue lock and checks the fence, and write_completion runs at the commit. */
inline completeTx() {
#ifdef MUTANT_LOCK_AT_CALL
	lockSQL(batch, 0);
	skip;
#endif
	d_step {
		for (k : 1 .. JOBS) {
			batch = (FENCE(k) -> batch : batch & ~SET(k))
		}
		completing = completing | batch
	};
	lockSQL(0, batch);
	lockSQL(batch & ~own_locks, 0);
	lockDeadSQL(batch);
	atomic {
		d_step {
			printf("worker %d commits the handler's transaction of %d\n", me, batch);
			for (k : 1 .. JOBS) {
				assert(!(batch & SET(k)) || FENCE(k))
			}
			completing = completing & ~batch;
			completeSQL(batch);
			commit();
			untrackClaims();
			batch = 0
		}
	}
}
#endif

/* enqueue.FanOut, from the handler's slot. */
#define FANS_OUT (FAN_OUT_CHILDREN && batch == SET(FAN_OUT_PARENT) && !(finalizers & SET(FAN_OUT_PARENT)))

inline fanOut() {
	to_lock[_pid] = batch & jobs;
	lock();
	atomic {
		d_step {
			printf("worker %d fans out\n", me);
			fanOutSQL();
			commit();
			batch = batch & ~written
		}
	}
}

#ifdef FAN_OUT_TX
byte marked;		/* how often the application has committed the rows that belong to the children */

/* engine.FanOutTx. The call locks the job and checks its fence. The handler ignores an error, and commits or rolls back at any
 * later time. Unless the fan-out has committed, the worker then settles the attempt. */
inline fanOutTx() {
#ifndef MUTANT_FAN_OUT_LOCKS_LATE
	to_lock[_pid] = batch & jobs;
	lock();
#endif
	if
#ifdef MUTANT_FAN_OUT_NO_ABORT
	:: true ->
#else
	:: FENCE(FAN_OUT_PARENT) && !job[FAN_OUT_PARENT].closing ->
#endif
#ifdef MUTANT_FAN_OUT_LOCKS_LATE
		to_lock[_pid] = batch & jobs;
		lock();
#endif
		atomic {
			skip;
			d_step {
				printf("worker %d commits the handler's transaction with a fan-out\n", me);
				marked = marked + 1;
				fanOutSQL();
				assert(marked == 1 && (finalizers & SET(FAN_OUT_PARENT)));
				commit();
				untrackClaims();
				batch = 0
			}
		}
	:: d_step { rollback() };		/* by the failed call, the handler, or the server after a lease */
		settle()
	fi
}
#endif

/* An outcome that was not written belongs either to a job that was asked to stop, which ends here, or to a lost claim. */
inline stopUnwritten() {
	if
	:: batch ->
		lockSQL(batch, batch);
		lockDeadSQL(batch);
		atomic {
			d_step {
				stopSQL(batch);
				commit();
				batch = 0
			}
		}
	:: else
	fi
}

#ifdef LEASES
/* Worker 1 may die, or miss a heartbeat. */
mtype lease = Valid;
bool died, locked_worker;
#define HAS_LEASE(worker) ((worker) != 1 || lease == Valid)
#endif

/* One slot of a worker. Its handlers always terminate. */
proctype Worker(byte me) {
	byte own_locks, batch, completes, dies, retries;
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
		:: batch -> settle()
#ifdef LOCATED
		:: batch -> settleLocated()
#endif
#ifdef CALLER_TX
		:: batch && !(batch & finalizers) -> completeTx()
#endif
#ifdef LEASES
		:: me == 1 && !died -> died = true; break
#endif
#ifdef FAN_OUT_TX
		:: FANS_OUT -> fanOutTx()
#else
		:: FANS_OUT -> fanOut()
#endif
		:: !batch			/* claimed before */
		fi;
		stopUnwritten();
		d_step { recordFences() }
	od
}

#ifdef LEASES
proctype Lease() {
	bool late;
end:	do
	:: atomic { lease == Valid && (died || !late) -> lease = Expired; late = true }
	:: atomic { lease == Expired && !died && !locked_worker -> lease = Valid }		/* lease.Heartbeat */
	:: lease == Unregistered -> break
	od
}

/* lease.Rescue, by a reaper. It finds workers whose lease has expired, and workers that hold jobs but have no row. */
#define HELD_BY_WORKER(id) (job[id].worker_id == 1)
#define NEEDS_RESCUE (lease == Expired || (lease == Unregistered && (HELD_BY_WORKER(1) || HELD_BY_WORKER(2) || HELD_BY_WORKER(3) || HELD_BY_WORKER(4) || HELD_BY_WORKER(5) || HELD_BY_WORKER(6))))

/* A job that was lost beside others may be spared, and gets its last attempt back. */
#define DIES_IF_LOST(id) (job[id].attempt == MAX_ATTEMPTS && !spares)

inline lostJobsSQL() {
	batch = 0;
	for (k : 1 .. JOBS) {
		batch = batch | ((jobs & SET(k)) && HELD_BY_WORKER(k) -> SET(k) : 0)
	}
	findEnding();
	ends = m
}

/* m = the jobs that end instead of returning to their queue */
inline findEnding() {
	m = 0;
	for (k : 1 .. JOBS) {
		m = m | ((batch & SET(k)) && (job[k].closing || DIES_IF_LOST(k)) -> SET(k) : 0)
	}
}

inline lockLost() {
	for (k : 1 .. JOBS) {
		batch = ((jobs & SET(k)) && HELD_BY_WORKER(k) -> batch : batch & ~SET(k))
	}
	recordFences();
	dies = 0;
	for (k : 1 .. JOBS) {
		dies = dies | ((batch & SET(k)) && DIES_IF_LOST(k) -> SET(k) : 0)
	}
	retries = batch & ~dies
}

proctype Rescuer() {
	byte own_locks, batch, ends, dies, retries, me = 1;
	bool spares;
	FENCES;
	do
	:: true ->
end:		NEEDS_RESCUE;
		atomic {			/* locks the worker's row, and rechecks its lease */
			if
#ifdef MUTANT_NO_LEASE_CHECK
			:: true -> locked_worker = true
#else
			:: lease != Valid -> locked_worker = true
			:: else
#endif
			fi
		};
		if
		:: locked_worker ->
			atomic {
				if
				:: spares = true
				:: spares = false
				fi;
				d_step { lostJobsSQL() }
			};
			lockSQL(batch, ends);
			lockDeadSQL(ends);
			atomic {
				d_step {
					lockLost();
					findEnding();
					if
					:: m & ~ends -> rollback()	/* the rows changed: retry */
#if defined(CALLER_TX) && !defined(MUTANT_NO_RESCUE_LOCK)
					:: batch & completing -> rollback()	/* confirmRescueLocks */
#endif
					:: else ->
						printf("rescues %d, %d of them dead\n", batch, dies);
						assert(lease != Valid);
						deadLetterSQL(dies);
						for (k : 1 .. JOBS) {
							job[k].attempt = job[k].attempt - ((retries & SET(k)) && job[k].attempt == MAX_ATTEMPTS -> 1 : 0)
						}
						rescheduleSQL(retries);
						stopSQL(batch);
						lease = Unregistered;
						commit()
					fi;
					locked_worker = false;
					spares = false;
					ends = 0;
					batch = 0;
					dies = 0;
					retries = 0;
					recordFences()
				}
			}
		:: else
		fi
	od
}
#endif

/* The server crashes once, and loses the claims that were not yet on disk. */
proctype Crash() {
	byte own_locks;
end:	atomic {
		unflushed && !all_locks ->
		d_step {
			printf("the server forgets the claims of %d\n", unflushed);
			for (k : 1 .. JOBS) {
				if
				:: unflushed & SET(k) ->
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

/* control.Cascade: run by a reaper, or by a worker whose settle reported a terminating tree. */
proctype Cascader() {
	byte own_locks, rows, late;
	do
	:: true ->
end:		atomic {
			CASCADE_PENDING ->
			d_step { listCascadeRows() }
		};
		terminate(0, 0)
	od
}

/* control.Cancel, once, of a job and its descendants. The cascade finishes the rest. */
proctype Canceller(byte seed) {
	byte own_locks, rows, late;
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
	terminate(SET(seed), Cancelled)
}

/* The dead letters that an operator selects: one, or all. */
inline selectEntries(ids) {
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

/* A restore, once. */
proctype Restorer() {
	byte own_locks, entries, trees, read_set, dies, locked, terminating, restored;
	bool intact, changed;
#ifdef SKIPS
	byte skipped;
#endif
#ifdef RELEASES
	byte branch;
#endif
end:	atomic { selectEntries(entries) };
	do
	:: d_step {
			takeReadSet();
			dies = (intact -> read_set & dead_jobs : read_set);
			to_lock[_pid] = read_set & jobs;
#ifdef RELEASES
			heldBranchesSQL(branch);
#ifndef MUTANT_RELEASE_LAST
			to_lock[_pid] = to_lock[_pid] | branch;
			branch = 0
#endif
#endif
		};
		lock();						/* lockLiveSQL */
#ifdef MUTANT_RELEASE_LAST
		to_lock[_pid] = branch & jobs;
		lock();
#endif
		to_lock[_pid] = dies & dead_jobs;
		lock();						/* lockDeadSQL */
		atomic { d_step { terminatingAncestorsSQL() } };
		d_step { decide() };
#ifdef RELEASES
		d_step {					/* decideRelease */
			heldBranchesSQL(branch);
			changed = changed || (branch & ~own_locks);
			branch = 0
		};
#endif
		if
		:: !changed && trees ->
			d_step { pickedSQL() };
#ifdef SKIPS
			atomic { findSkipped() };
#endif
			lock();
			atomic {
				d_step {
					restoreSQL();
					printf("restores %d with %d: %d\n", entries, restored, !changed);
					if
					:: changed -> rollback()
					:: else -> commit()
					fi
				}
			}
		:: else -> d_step { rollback() }
		fi;
		if
		:: !changed -> break
		:: else					/* the rows changed: retry */
		fi
	od
}

/* A delete of dead letters, once. */
#ifdef MUTANT_FINALIZERS_FIRST
#define HAS_DEAD(id) (finalizers & SET(id))
#else
#define HAS_DEAD(id) job[id].dead
#endif

inline deadParentsSQL() {
	ids = ids & dead_jobs;
	parentsOf(ids);
	parents = found_parents;
	first = 0;
	for (k : 1 .. JOBS) {
		first = first | ((ids & SET(k)) && HAS_DEAD(k) -> SET(k) : 0)
	}
	to_lock[_pid] = parents & jobs
}

proctype Deleter() {
	byte own_locks, ids, parents, first;
	bool changed;
end:	atomic { selectEntries(ids) };
	do
	:: d_step { deadParentsSQL() };
		lock();						/* lockParentsSQL */
		to_lock[_pid] = (first | parents) & dead_jobs;
		lock();						/* the rows to delete, first those with dead children */
		to_lock[_pid] = ids & ~first & dead_jobs;
		lock();
		atomic {
			d_step {
				ids = ids & own_locks & dead_jobs;
				parentsOf(ids);
				changed = (found_parents & (jobs | dead_jobs) & ~own_locks) != 0;
				printf("deletes %d: %d\n", ids, !changed);
				if
				:: changed -> rollback()
				:: else ->
					removeSQL(ids);
					commit()
				fi
			}
		};
		if
		:: !changed -> break
		:: else
		fi
	od
}

/* A purge removes a dead letter if it is locked, its parent is locked or has ended, and all of its children are removed
 * too. */
inline purgeable() {
	ids = ids & own_locks & dead_jobs;
	for (i : 1 .. JOBS) {
		k = JOBS + 1 - i;
		m = 0;
		for (n : k + 1 .. JOBS) {
			m = m + (PARENT(n) == k && (ids & SET(n)) -> 1 : 0)
		}
		if
		:: job[k].pending -> ids = ids & ~SET(k)
#ifndef MUTANT_PURGE_UNLOCKED
		:: SET(PARENT(k)) & (jobs | dead_jobs) & ~own_locks -> ids = ids & ~SET(k)
#endif
#ifndef MUTANT_PURGE_ORPHANS
		:: m < job[k].dead -> ids = ids & ~SET(k)
#endif
		:: else
		fi
	}
}

/* A purge, once. Any dead letter may have expired. A purge locks the same rows as a delete, but never waits. */
proctype Purger() {
	byte own_locks, ids, parents, first;
end:	atomic { selectEntries(ids) };					/* purgeableSQL */
	d_step { deadParentsSQL() };
	lockSkipLocked();						/* lockParentsSQL */
	to_lock[_pid] = (first | parents) & dead_jobs;
	lockSkipLocked();						/* the rows to delete */
	to_lock[_pid] = ids & ~first & dead_jobs;
	lockSkipLocked();
	atomic {
		skip;
		d_step {
			purgeable();
			printf("purges %d\n", ids);
			removeSQL(ids);
			parentsOf(dead_jobs);
			assert(!(found_parents & ids));			/* no orphan is left */
			commit();
			ids = 0;
			parents = 0;
			first = 0
		}
	}
}

/* Checks the final state, when no process can take a step. No lock is held, and no job is ready, running or
 * terminating. A job that still waits needs an operator to retry or delete a dead letter. */
proctype FinalCheck() {
	timeout ->
	d_step {
		assert(!all_locks);
		for (k : 1 .. JOBS) {
			assert(!(jobs & SET(k)) || (job[k].state == Waiting && !job[k].closing))
		}
		skip
	}
}
