/* Claims, settles and fan-outs.
 *
 * A statement that writes is one step together with its commit. That is sound because uncommitted writes are invisible,
 * and every row that the statement depends on is locked, which assertions check. */

/* A worker with two slots. Claims commit asynchronously, so a server crash may lose one. A worker that claims the same
 * job again under the same number continues its current attempt. It drops a claim when its settle returns. The engine
 * releases claims that fall between the two, which the model omits. */
#ifdef SLOTS
byte holds[MAX_JOBS + 1];

inline taken() {
	for (i : 1 .. JOBS) {
		if
		:: (took & SET(i)) && holds[i] == seq[i] ->
			seq[i] = 0;
			took = 0
		:: (took & SET(i)) && holds[i] != seq[i] -> holds[i] = seq[i]
		:: else
		fi
	}
	skip
}

inline drop() {
	for (i : 1 .. JOBS) {
		holds[i] = (seq[i] && holds[i] == seq[i] -> 0 : holds[i])
	}
}
#else
#define taken() skip
#define drop() skip
#endif

#define CLAIMABLE(id) ((jobs & SET(id)) && job[id].state == Ready && !(held & SET(id)))

/* claimSQL, SKIP LOCKED: any ready job. */
inline claimSQL() {
	if
	:: CLAIMABLE(1) -> took = SET(1)
	:: CLAIMABLE(2) -> took = SET(2)
	:: CLAIMABLE(3) -> took = SET(3)
	:: CLAIMABLE(4) -> took = SET(4)
	:: CLAIMABLE(5) -> took = SET(5)
	:: CLAIMABLE(6) -> took = SET(6)
	fi;
#ifdef BATCH
	if					/* or two */
	:: CLAIMABLE(2) -> took = took | SET(2)
	:: CLAIMABLE(3) -> took = took | SET(3)
	:: CLAIMABLE(5) -> took = took | SET(5)
	:: CLAIMABLE(6) -> took = took | SET(6)
	:: true
	fi;
#endif
	d_step {
		printf("worker %d claims %d\n", me, took);
		for (i : 1 .. JOBS) {
			if
			:: took & SET(i) ->
				job[i].state = Running;
				job[i].worker_id = me;
				job[i].claim_seq = job[i].claim_seq + 1;
				job[i].attempt = job[i].attempt + 1
			:: else
			fi
		}
		remember();
		soft = soft | took;
		taken();
		tell();
		invariants()
	}
}

/* What a process knows about the claims that it settles: their fences, how often each round has restarted, and whether
 * their attempts are exhausted. */
#define FENCES byte seq[MAX_JOBS + 1]; byte rerun[MAX_JOBS + 1]; byte done; bool spent

inline remember() {
	spent = false;
	for (i : 1 .. JOBS) {
		seq[i] = (took & SET(i) -> job[i].claim_seq : 0);
		rerun[i] = (took & SET(i) -> job[i].reruns : 0);
		spent = spent || ((took & SET(i)) && job[i].attempt == MAX_ATTEMPTS)
	}
	done = 0
}

/* lockSQL locks some jobs, and the parents of those that end, FOR UPDATE by ascending id. lockDeadSQL then locks the
 * parents that are dead letters. */
inline lockSQL(ids, ends) {
	atomic {
		d_step {
			parentsOf(ends);
			sees[_pid] = ((ids) | above) & jobs
		}
	};
	lock()
}

inline lockDeadSQL(ends) {
	atomic {
		d_step {
			parentsOf(ends);
			sees[_pid] = above & dead_jobs
		}
	};
	lock()
}

#ifdef MUTANT_EARLY_COUNT		/* pending was read before the locks were taken */
byte saw[SESSIONS];
#define PENDING(id) (saw[_pid] -> saw[_pid] : job[id].pending)
#else
#define PENDING(id) job[id].pending
#endif

/* parentsSQL updates the parent's counters for a job that ended. The parent may become ready, or fail. */
inline parentsSQL(id, became) {
	p = PARENT(id);
	if
	:: p && ((jobs | dead_jobs) & SET(p)) ->
		assert(mine & SET(p));
		job[p].pending = PENDING(p) - 1;
		job[p].dead = job[p].dead + (became == Dead -> 1 : 0);
		if
		:: (jobs & SET(p)) && job[p].state == Waiting ->
			if
			:: became == Dead && job[p].on_dead == Fail && !job[p].closing -> job[p].closing = Dead		/* failsFast */
			:: GATE(p) -> job[p].state = Ready
			:: else
			fi
		:: else
		fi
	:: else
	fi
}

/* Moves a row from jobs to the history or to dead_jobs. */
inline move(id, became) {
	assert(mine & SET(id));
	leave(id);
	jobs = jobs & ~SET(id);
	job[id].state = 0;
	job[id].closing = 0;
	job[id].worker_id = 0;
	job[id].attempt = 0;
	job[id].reruns = 0;
	if
	:: became == Dead -> dead_jobs = dead_jobs | SET(id)
	:: else ->
		history = history | SET(id);
		job[id].claim_seq = 0;
		job[id].pending = 0;
		job[id].dead = 0
	fi;
	parentsSQL(id, became)
}

/* takeOut finds a row under its fence. */
#ifdef MUTANT_NO_FENCE
#define FENCE(id) ((jobs & SET(id)) && job[id].worker_id == me)
#else
#define FENCE(id) ((jobs & SET(id)) && job[id].worker_id == me && job[id].claim_seq == seq[id])
#endif

/* Every write belongs to the job's current claim, and its attempt began after the last child that the job waits for had
 * settled. */
inline takeOut(id) {
	assert(job[id].state == Running && job[id].claim_seq == seq[id] && job[id].reruns == rerun[id]);
	done = done | SET(id)
}

inline completeSQL(ids) {
	for (k : 1 .. JOBS) {
		if
		:: ((ids) & SET(k)) && FENCE(k) -> takeOut(k); move(k, Completed)
		:: else
		fi
	}
}

inline deadLetterSQL(ids) {
	for (k : 1 .. JOBS) {
		if
		:: ((ids) & SET(k)) && FENCE(k) && !job[k].closing -> takeOut(k); move(k, Dead)
		:: else
		fi
	}
}

inline rescheduleSQL(ids) {
	for (k : 1 .. JOBS) {
		if
		:: ((ids) & SET(k)) && FENCE(k) && !job[k].closing ->
			takeOut(k);
			assert(mine & SET(k));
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
		:: ((ids) & SET(k)) && FENCE(k) && job[k].closing -> takeOut(k); m = job[k].closing; move(k, m)
		:: else
		fi
	}
}

/* FanOut: the job is locked under its fence, and gets its children in the commit that lets it wait for them. */
inline fanOutSQL() {
	if
	:: FENCE(SPROUTER) && !job[SPROUTER].closing ->
		takeOut(SPROUTER);
		assert(mine & SET(SPROUTER));
		for (k : 1 .. JOBS) {
			if
			:: SPROUTS & SET(k) ->
				job[k].state = Ready;
				job[SPROUTER].pending = job[SPROUTER].pending + 1
			:: else
			fi
		}
		jobs = jobs | SPROUTS;
		finalizers = finalizers | SET(SPROUTER);
		job[SPROUTER].state = Waiting;
		job[SPROUTER].worker_id = 0;
		job[SPROUTER].attempt = 0
	:: else
	fi
}
