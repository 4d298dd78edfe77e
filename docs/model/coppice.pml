#include "trees.pml"
#include "tables.pml"
#include "settle.pml"
#include "terminate.pml"
#include "restore.pml"
#include "actors.pml"

/* Inserts the whole tree in one commit. */
inline insert() {
	for (i : 1 .. JOBS) {
		job[i].sealed = true;
		job[i].on_dead = Wait;
		job[i].state = (FINALIZERS & SET(i) -> Waiting : Ready);
		for (k : i + 1 .. JOBS) {
			job[i].pending = job[i].pending + (PARENT(k) == i && !(FAN_OUT_CHILDREN & SET(k)) -> 1 : 0)
		}
	}
	jobs = ALL & ~FAN_OUT_CHILDREN;
	finalizers = FINALIZERS;
	invariants()
}

/* Chooses each finalizer's policy for dead children. */
inline policies() {
	if
	:: true
	:: job[1].on_dead = Proceed
	:: job[1].on_dead = Fail
	fi;
	if
	:: true
	:: finalizers & SET(2) -> job[2].on_dead = Proceed
	:: finalizers & SET(2) -> job[2].on_dead = Fail
	fi
}

init {
	atomic {
		d_step { insert() };
#ifdef DEATHS
		policies();
#endif
#ifdef REQUIRES
		if
		:: required = ALL		/* on_missing: cancel, on every level */
		:: required = SET(3)		/* one signal step */
		fi;
#endif
#ifdef SLOTS
		run Worker(1);
		run Worker(1);
		run Crash();
#else
		run Worker(1);
#ifndef ONE_WORKER
		run Worker(2);
#endif
#endif
		run FinalCheck();
		run Cascader();
#ifdef LEASES
		run Lease();
		run Rescuer();
#endif
#ifdef CANCELS
		run Canceller(CANCELS);
#endif
#ifdef RESTORES
		run Restorer();
#endif
#ifdef PURGES
		run Purger();
#endif
#ifdef DELETES
		run Deleter();
#endif
	}
}
