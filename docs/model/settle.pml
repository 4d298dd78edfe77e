/* Claims, settles and fan-outs.
 *
 * A statement that writes is one step together with its commit. That is sound because uncommitted writes are invisible,
 * and every row that the statement depends on is locked, which assertions check. */

/* A worker with two slots. Claims commit asynchronously, so a server crash may lose one. A worker that claims the same
 * job again under the same number continues its current attempt. It drops a claim when its settle returns. The engine
 * releases claims that fall between the two, which the model omits. */
#ifdef SLOTS
byte tracked_seq[MAX_JOBS + 1];

inline trackClaims() {
	for (i : 1 .. JOBS) {
		if
		:: (batch & SET(i)) && tracked_seq[i] == seq[i] ->
			seq[i] = 0;
			batch = 0
		:: (batch & SET(i)) && tracked_seq[i] != seq[i] -> tracked_seq[i] = seq[i]
		:: else
		fi
	}
	skip
}

inline untrackClaims() {
	for (i : 1 .. JOBS) {
		tracked_seq[i] = (seq[i] && tracked_seq[i] == seq[i] -> 0 : tracked_seq[i])
	}
}
#else
#define trackClaims() skip
#define untrackClaims() skip
#endif

#define CLAIMABLE(id) ((jobs & SET(id)) && job[id].state == Ready && !(all_locks & SET(id)))

/* claimSQL, SKIP LOCKED: any ready job. */
inline claimSQL() {
	if
	:: CLAIMABLE(1) -> batch = SET(1)
	:: CLAIMABLE(2) -> batch = SET(2)
	:: CLAIMABLE(3) -> batch = SET(3)
	:: CLAIMABLE(4) -> batch = SET(4)
	:: CLAIMABLE(5) -> batch = SET(5)
	:: CLAIMABLE(6) -> batch = SET(6)
	fi;
#ifdef BATCH
	if					/* or two */
	:: CLAIMABLE(2) -> batch = batch | SET(2)
	:: CLAIMABLE(3) -> batch = batch | SET(3)
	:: CLAIMABLE(5) -> batch = batch | SET(5)
	:: CLAIMABLE(6) -> batch = batch | SET(6)
	:: true
	fi;
#endif
	d_step {
		printf("worker %d claims %d\n", me, batch);
		for (i : 1 .. JOBS) {
			if
			:: batch & SET(i) ->
				job[i].state = Running;
				job[i].worker_id = me;
				job[i].claim_seq = job[i].claim_seq + 1;
				job[i].attempt = job[i].attempt + 1
			:: else
			fi
		}
		recordFences();
		unflushed = unflushed | batch;
		trackClaims();
		printState();
		invariants()
	}
}

/* What a process knows about the claims that it settles: their fences, how often each round has restarted, and whether
 * their attempts are exhausted. */
#define FENCES byte seq[MAX_JOBS + 1]; byte rerun[MAX_JOBS + 1]; byte written; bool exhausted

inline recordFences() {
	exhausted = false;
	for (i : 1 .. JOBS) {
		seq[i] = (batch & SET(i) -> job[i].claim_seq : 0);
		rerun[i] = (batch & SET(i) -> job[i].reruns : 0);
		exhausted = exhausted || ((batch & SET(i)) && job[i].attempt == MAX_ATTEMPTS)
	}
	written = 0
}

/* lockSQL locks some jobs, and the parents of those that end, FOR UPDATE by ascending id. lockDeadSQL then locks the
 * parents that are dead letters. */
inline lockSQL(ids, ends) {
	atomic {
		d_step {
			parentsOf(ends);
			to_lock[_pid] = ((ids) | found_parents) & jobs
		}
	};
	lock()
}

inline lockDeadSQL(ends) {
	atomic {
		d_step {
			parentsOf(ends);
			to_lock[_pid] = found_parents & dead_jobs
		}
	};
	lock()
}

#ifdef MUTANT_EARLY_COUNT		/* pending was read before the locks were taken */
byte early_pending[SESSIONS];
#define PENDING(id) (early_pending[_pid] -> early_pending[_pid] : job[id].pending)
#else
#define PENDING(id) job[id].pending
#endif

/* The trigger cancel_without_child, for a finalizer that has lost a required child. */
inline cancelWithoutChild(parent) {
	if
	:: missing & jobs & SET(parent) ->
		job[parent].closing = (job[parent].closing -> job[parent].closing : Cancelled);
		job[parent].state = (job[parent].state == Running -> Running : Waiting)
	:: else
	fi
}

/* updateParentsSQL updates the parent's counters for a job that ended. The parent may become ready, or fail. */
inline updateParentsSQL(id, final_state) {
	p = PARENT(id);
	if
	:: p && ((jobs | dead_jobs) & SET(p)) ->
		assert(own_locks & SET(p));
		job[p].pending = PENDING(p) - 1;
		job[p].dead = job[p].dead + (final_state == Dead -> 1 : 0);
		if
		:: (jobs & SET(p)) && job[p].state == Waiting ->
			if
			:: final_state == Dead && job[p].on_dead == Fail && !job[p].closing -> job[p].closing = Dead		/* jobsql.FailsFast */
			:: CAN_FINALIZE(p) -> job[p].state = Ready
			:: else
			fi
		:: else
		fi;
		completed = completed | (final_state == Completed -> required & SET(id) : 0);
		missing = missing | (final_state == Cancelled && (required & SET(id)) -> SET(p) : 0);
		cancelWithoutChild(p)
	:: else
	fi
}

/* Moves a row from jobs to the history or to dead_jobs. */
inline move(id, final_state) {
	assert(own_locks & SET(id));
	leaveTable(id);
	jobs = jobs & ~SET(id);
	job[id].state = 0;
	job[id].closing = 0;
	job[id].worker_id = 0;
	job[id].attempt = 0;
	job[id].reruns = 0;
	if
	:: final_state == Dead -> dead_jobs = dead_jobs | SET(id)
	:: else ->
		history = history | SET(id);
		job[id].claim_seq = 0;
		job[id].pending = 0;
		job[id].dead = 0
	fi;
	updateParentsSQL(id, final_state)
}

/* FENCE is the condition of deleteFencedSQL. */
#ifdef MUTANT_NO_FENCE
#define FENCE(id) ((jobs & SET(id)) && job[id].worker_id == me)
#else
#define FENCE(id) ((jobs & SET(id)) && job[id].worker_id == me && job[id].claim_seq == seq[id])
#endif

/* Every write belongs to the job's current claim, and its attempt began after the last child that the job waits for had
 * settled. */
inline checkFence(id) {
	assert(job[id].state == Running && job[id].claim_seq == seq[id] && job[id].reruns == rerun[id]);
	written = written | SET(id)
}

inline completeSQL(ids) {
	for (k : 1 .. JOBS) {
		if
		:: ((ids) & SET(k)) && FENCE(k) -> checkFence(k); move(k, Completed)
		:: else
		fi
	}
}

inline deadLetterSQL(ids) {
	for (k : 1 .. JOBS) {
		if
		:: ((ids) & SET(k)) && FENCE(k) && !job[k].closing -> checkFence(k); move(k, Dead)
		:: else
		fi
	}
}

inline rescheduleSQL(ids) {
	for (k : 1 .. JOBS) {
		if
		:: ((ids) & SET(k)) && FENCE(k) && !job[k].closing ->
			checkFence(k);
			assert(own_locks & SET(k));
			job[k].state = Ready;
			job[k].worker_id = 0
		:: else
		fi
	}
}

/* stopSQL ends the jobs that were asked to stop, in the requested state. */
inline stopSQL(ids) {
	for (k : 1 .. JOBS) {
		if
		:: ((ids) & SET(k)) && FENCE(k) && job[k].closing -> checkFence(k); m = job[k].closing; move(k, m)
		:: else
		fi
	}
}

/* FanOut: the job is locked under its fence, and gets its children in the commit that lets it wait for them. */
inline fanOutSQL() {
	if
	:: FENCE(FAN_OUT_PARENT) && !job[FAN_OUT_PARENT].closing ->
		checkFence(FAN_OUT_PARENT);
		assert(own_locks & SET(FAN_OUT_PARENT));
		for (k : 1 .. JOBS) {
			if
			:: FAN_OUT_CHILDREN & SET(k) ->
				job[k].state = Ready;
				job[FAN_OUT_PARENT].pending = job[FAN_OUT_PARENT].pending + 1
			:: else
			fi
		}
		jobs = jobs | FAN_OUT_CHILDREN;
		finalizers = finalizers | SET(FAN_OUT_PARENT);
		job[FAN_OUT_PARENT].state = Waiting;
		job[FAN_OUT_PARENT].worker_id = 0;
		job[FAN_OUT_PARENT].attempt = 0
	:: else
	fi
}
