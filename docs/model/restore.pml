/* Restoring and deleting dead letters. */

#define IN_TREES(id) (trees & SET(ROOT(id)))

/* The read set, taken without locks: the trees of the entries, and the parents of all dead letters in them. */
inline survey() {
	trees = 0;
	look = 0;
	for (k : 1 .. JOBS) {
		trees = trees | (entries & dead_jobs & SET(k) -> SET(ROOT(k)) : 0)
	}
	for (k : 1 .. JOBS) {
		look = look | ((dead_jobs & SET(k)) && IN_TREES(k) -> SET(PARENT(k)) & ALL : 0)
	}
	intact = !(look & ~(jobs | dead_jobs))
}

/* closingAboveSQL finds the locked live parents that accept no restore, because they or a live ancestor are
 * terminating. */
inline closingAboveSQL() {
	closes = 0;
	for (k : 1 .. JOBS) {
		closes = closes | ((jobs & SET(k)) && (job[k].closing || (closes & SET(PARENT(k)))) -> SET(k) : 0)
	}
	closes = closes & mine
}

/* Decides which trees are restored. The path from an entry leads up through locked dead letters to the root or to a
 * live job. An entry that is gone, orphaned or below a terminating job is refused. */
inline decide() {
	moved = intact && (look & ~mine) != 0;
	trees = 0;
	for (i : 1 .. JOBS) {
		if
		:: entries & dead_jobs & SET(i) ->
			p = i;
			do
			:: PARENT(p) && (dead_jobs & SET(PARENT(p))) ->
				p = PARENT(p);
				moved = moved || !(mine & SET(p))
			:: else -> break
			od;
			k = PARENT(p);
			if
			:: k && (jobs & SET(k)) -> moved = moved || !(mine & SET(k))
			:: k && !(jobs & SET(k)) -> moved = moved || intact
			:: else
			fi;
			trees = trees | (!k || ((jobs & SET(k)) && !(closes & SET(k))) -> SET(ROOT(i)) : 0)
		:: else
		fi
	}
	locked = mine
}

/* A taker is a live job whose dead children are all restored. */
#define TAKER(id) ((jobs & locked & SET(id)) && IN_TREES(id) && !(closes & SET(id)) && job[id].dead)

/* pickedSQL selects the dead letters below a taker, and dead roots with their dead descendants. They are restoreSQL's
 * snapshot. */
inline pickedSQL() {
	back = 0;
	for (k : 1 .. JOBS) {
		back = back | ((dead_jobs & SET(k)) && IN_TREES(k) && (!PARENT(k) || (back & SET(PARENT(k))) || TAKER(PARENT(k))) -> SET(k) : 0)
	}
	sees[_pid] = back
}

/* restoreSQL moves them, unless one is gone, or is below a dead letter that had no dead children when the locks were
 * taken. */
inline restoreSQL() {
	moved = (back & ~mine) != 0;
	for (k : 1 .. JOBS) {
		moved = moved || ((back & SET(k)) && PARENT(k) && !(locked & SET(PARENT(k))))
	}
	for (k : 1 .. JOBS) {
		if
		:: !moved && TAKER(k) ->
			job[k].pending = job[k].pending + job[k].dead;
			job[k].dead = 0;
			suspendedAgain(k)
		:: !moved && (back & SET(k)) ->
			leave(k);
			job[k].pending = job[k].dead;
			job[k].dead = 0;
			job[k].claim_seq = job[k].claim_seq + 1;
			job[k].state = (job[k].pending -> Waiting : Ready)
		:: else
		fi
	}
	if
	:: !moved ->
		dead_jobs = dead_jobs & ~back;
		jobs = jobs | back
	:: else
	fi
}

/* A finalizer that was ready or running restarts its round. If it was running, its claim is void and the attempt is
 * refunded. */
inline suspendedAgain(id) {
	if
	:: job[id].state != Waiting ->
		job[id].attempt = job[id].attempt - (job[id].state == Running -> 1 : 0);
		job[id].worker_id = 0;
		job[id].state = Waiting;
		job[id].reruns = job[id].reruns + 1;
#ifndef MUTANT_KEEP_SEQ
		job[id].claim_seq = job[id].claim_seq + 1
#endif
	:: else
	fi
}

/* removeSQL deletes dead letters. Parents with nothing left to wait for become ready. */
inline removeSQL(ids) {
	for (k : 1 .. JOBS) {
		p = PARENT(k);
		if
		:: ids & SET(k) ->
			leave(k);
			dead_jobs = dead_jobs & ~SET(k);
			job[k].dead = 0;
			job[k].claim_seq = 0;
			if
			:: p && ((jobs | dead_jobs) & SET(p)) ->
				assert(mine & SET(p));
				job[p].dead = job[p].dead - 1;
				if
				:: (jobs & SET(p)) && job[p].state == Waiting && GATE(p) -> job[p].state = Ready
				:: else
				fi
			:: else
			fi
		:: else
		fi
	}
}
