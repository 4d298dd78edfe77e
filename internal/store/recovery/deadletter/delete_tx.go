package deadletter

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/endstate"
	"github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// Removal describes why dead letters are removed.
type Removal struct {
	Actor storetype.By
	// PurgeQueue makes it a purge, which removes only this queue's expired dead letters that are not kept, skips locked rows and
	// leaves no orphans. If it is empty, the removal is a delete that an operator has asked for.
	PurgeQueue string

	filter  *DeadFilter                             // remove only rows that still match once locked; nil: no restriction
	archive func(pgdb.Tx, []int64) ([]int64, error) // see Remover
}

func (r *Removal) isPurge() bool { return r.PurgeQueue != "" }

// lockedDead is a dead letter as read under its lock.
type lockedDead struct {
	id, root, parent int64
	pending, dead    int
	eligible         bool // it still qualifies for removal
}

var (
	// deadParentSQL returns each dead letter's parent and whether it has dead or live children. It uses dead_jobs_pkey
	// and takes no locks.
	deadParentSQL = `SELECT d.id, coalesce(d.parent_id, 0), d.dead + d.pending > 0 FROM unnest($1::bigint[]) AS u(id)
		CROSS JOIN LATERAL (SELECT * FROM {s}.dead_jobs d WHERE d.id = u.id OFFSET 0) d`

	// removeSQL removes the dead letters @ids with their errors, logs and their children's results. For those whose parent
	// remains (@with_parent), it keeps the child key so that a fan-out does not recreate them. It lowers the dead counts of
	// @parents by @removed_children, and unblocks those with nothing left to wait for. It uses the primary keys and
	// job_errors_job; all jobs are already locked. A purge notes the queue of a live root (jobs_pkey), because the status
	// reports that tree even if it leaves no history. The results are not joined with @ids: if most belong to one wide tree, the
	// planner expects that many for any parent, and compares each of them with each id.
	removeSQL = sync.OnceValue(func() statement {
		return named(`WITH deleted AS (
			DELETE FROM {s}.dead_jobs d USING (SELECT unnest(@ids::bigint[]) AS id) u WHERE d.id = ANY (ARRAY[u.id]) RETURNING d.*
		), deleted_errors AS (
			DELETE FROM {s}.job_errors e USING (SELECT unnest(@ids::bigint[]) AS id) u WHERE e.job_id = u.id
		), deleted_logs AS (
			DELETE FROM {s}.job_logs l USING (SELECT unnest(@ids::bigint[]) AS id) u WHERE l.job_id = ANY (ARRAY[u.id])
		), deleted_results AS (
			DELETE FROM {s}.results WHERE parent_id = ANY (@ids::bigint[])
		), kept_keys AS (
			INSERT INTO {s}.results (parent_id, child_id, round, kind, child_key)
			SELECT parent_id, id, coalesce(parent_round, 1), kind, child_key FROM deleted WHERE child_key IS NOT NULL
				AND (id IN (SELECT unnest(@with_parent::bigint[]))) IS TRUE
		), ` + LeaveParentsSQL("removed", `@parents::bigint[], @removed_children::integer[]`) + `, audited AS (
			INSERT INTO {s}.audit (root_id, action, queue, actor, reason, detail)
			SELECT root_id, @action::text, queue, @actor::text, @reason::text, coalesce(
				CASE WHEN @action::text = 'purge' AND first <> d.root_id THEN (
					SELECT json_build_object('jobs', d.ids, 'root_queue', r.queue) FROM {s}.jobs r WHERE r.id = d.root_id) END,
				json_build_object('jobs', ids))
			FROM (SELECT root_id, queue, min(id) AS first, json_agg(id ORDER BY id) AS ids FROM deleted GROUP BY root_id, queue) d
		)
		SELECT count(*) FROM deleted`)
	})
)

// lockParentsSQL locks live jobs in array order, using jobs_pkey, and returns whether each is waiting.
func lockParentsSQL(lock string) string {
	return `SELECT l.id, l.state = 'waiting' FROM unnest($1::bigint[]) AS u(id)
	CROSS JOIN LATERAL (SELECT id, state FROM {s}.jobs j WHERE j.id = u.id` + lock + `) AS l`
}

// lockRemovedSQL locks dead letters in array order and returns their end states and whether each has expired in queue $2, or
// true if that is NULL. In a queue that requires archiving, none has expired unless $3 is true. It uses dead_jobs_pkey and queues_pkey.
func lockRemovedSQL(lock string) string {
	return `SELECT d.id, d.root_id, coalesce(d.parent_id, 0), d.pending, d.dead, ` + endstate.OfDeadRow + `,
		$2::text IS NULL OR (d.queue = $2::text AND NOT ` + Undecided + ` AND NOT ` + AwaitsRetry + ` AND ` + RetainedSince + ` < now() - (
			SELECT ` + DeadRetention + ` FROM {s}.queues q WHERE q.name = $2::text AND (q.archive IS NOT TRUE OR $3::boolean)))
	FROM unnest($1::bigint[]) AS u(id)
	CROSS JOIN LATERAL (SELECT * FROM {s}.dead_jobs d WHERE d.id = u.id` + lock + `) AS d`
}

// removalSet describes the dead letters to remove, as read under the locks.
type removalSet struct {
	ids, parents []int64              // ascending
	locked       map[int64]lockedDead // the dead letters and their dead parents
	live         map[int64]bool       // live parents, and whether they are waiting
	ended        map[int64]bool       // parents that have ended
	stopped      schedule.StoppedRuns
}

// RemoveTx locks and removes distinct dead letters in tx, for a delete or a purge. After [pgdb.ErrTreeChanged] the
// caller must roll back, and may try again. Locks: as [DeleteDead]; a purge skips locked rows.
func RemoveTx(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, ids []int64, removal *Removal) (*Deleted, error) {
	if removal.isPurge() {
		if free, err := mayPurge(ctx, db, tx, removal.PurgeQueue); err != nil || !free {
			return nil, cmp.Or(err, errPurgeLater)
		}
	}
	r := &removalSet{ids: slices.Sorted(slices.Values(ids)), locked: make(map[int64]lockedDead, len(ids)), live: map[int64]bool{}}
	if err := r.lock(ctx, db, tx, removal); err != nil {
		return nil, err
	}
	out, err := removeEligible(ctx, db, tx, r, removal)
	if err == nil {
		err = r.stopped.TakeTurns(ctx, db, tx)
	}
	if err != nil {
		return nil, err
	}
	order := make(map[int64]int, len(ids))
	for i, id := range ids {
		order[id] = i
	}
	sortRefusals(out.Refused, order)
	return out, nil
}

// readPositions reads what the lock order depends on: which dead letters have children, which have none, and their parents.
func readPositions(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, ids []int64) (inner, leaves []int64, parentOf map[int64]int64, err error) {
	parentOf = map[int64]int64{}
	var id, parent int64
	var hasChildren bool
	err = pgdb.QueryTx(ctx, tx, db.SQL(deadParentSQL), []any{ids}, pgdb.ScanEach([]any{&id, &parent, &hasChildren}, func() {
		if parent != 0 {
			parentOf[id] = parent
		}
		if hasChildren {
			inner = append(inner, id)
		} else {
			leaves = append(leaves, id)
		}
	}))
	return inner, leaves, parentOf, err
}

// lock locks the dead letters and their parents in lock order, and fills in r.
func (r *removalSet) lock(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, removal *Removal) error {
	inner, leaves, parentOf, err := readPositions(ctx, db, tx, r.ids)
	if err != nil {
		return err
	}
	r.parents = pgdb.SortedUnique(slices.Collect(maps.Values(parentOf)))
	if r.stopped, err = schedule.LockStoppedRuns(ctx, db, tx, r.parents); err != nil {
		return err
	}
	operation, skip := endstate.Delete, ""
	if removal.isPurge() {
		operation, skip = endstate.Purge, skipLocked
	}
	lockDead := func(ids []int64) error {
		if len(ids) == 0 {
			return nil
		}
		var d lockedDead
		var state endstate.State
		var expired *bool
		read := pgdb.ScanEach([]any{&d.id, &d.root, &d.parent, &d.pending, &d.dead, &state, &expired}, func() {
			d.eligible = expired != nil && *expired && endstate.Decide(state, operation).Allows()
			r.locked[d.id] = d
		})
		args := []any{ids, pgdb.OrNull(removal.PurgeQueue), removal.archive != nil}
		return pgdb.QueryTx(ctx, tx, db.SQL(lockRemovedSQL(forUpdate+skip)), args, read)
	}
	if err := pgdb.QueryTx(ctx, tx, db.SQL(lockParentsSQL(forUpdate+skip)), []any{r.parents}, scanMap(r.live)); err != nil {
		return err
	}
	if err := lockDead(pgdb.Union(inner, r.parents)); err != nil {
		return err
	}
	inHistory, err := db.QueryIDsTx(ctx, tx, lockIDsSQL("history", forShare+skip), pgdb.Without(r.parents, r.isLocked))
	if err != nil {
		return err
	}
	if err := lockDead(leaves); err != nil {
		return err
	}
	if removal.filter != nil {
		match, err := matchingIDs(ctx, db, tx, removal.filter, r.ids)
		if err != nil {
			return err
		}
		for id, d := range r.locked {
			d.eligible = d.eligible && match[id]
			r.locked[id] = d
		}
	}
	r.ended, err = endedParents(ctx, db, tx, pgdb.Without(r.parents, r.isLocked), inHistory)
	return err
}

// isLocked reports whether a job was locked as a live job or as a dead letter.
func (r *removalSet) isLocked(id int64) bool {
	_, live := r.live[id]
	_, dead := r.locked[id]
	return live || dead
}

// endedParentsSQL lists the ended parents that cannot be reopened concurrently, because their history row is locked
// ($2) or gone. It uses the primary keys and history_id.
const endedParentsSQL = `SELECT u.id FROM unnest($1::bigint[]) AS u(id)
	WHERE NOT EXISTS (SELECT FROM {s}.jobs j WHERE j.id = u.id OFFSET 0)
		AND NOT EXISTS (SELECT FROM {s}.dead_jobs d WHERE d.id = u.id OFFSET 0)
		AND (u.id IN (SELECT unnest($2::bigint[])) OR NOT EXISTS (SELECT FROM {s}.history h WHERE h.id = u.id OFFSET 0))`

// endedParents runs endedParentsSQL. inHistory lists the jobs whose history rows the caller has locked.
func endedParents(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, parents, inHistory []int64) (map[int64]bool, error) {
	if len(parents) == 0 {
		return nil, nil
	}
	var ids []int64
	err := pgdb.QueryTx(ctx, tx, db.SQL(endedParentsSQL), []any{parents, inHistory}, scanIDs(&ids))
	return pgdb.SetOf(ids), err
}

// waitingTrees reads the states of the trees in which a parent waits for one of the dead letters.
func (r *removalSet) waitingTrees(ctx context.Context, db *pgdb.DB, tx pgdb.Tx) (map[int64]endstate.Tree, error) {
	var roots []int64
	for _, d := range r.locked {
		if r.live[d.parent] {
			roots = append(roots, d.root)
		}
	}
	if len(roots) == 0 {
		return nil, nil
	}
	return endstate.OfTrees(ctx, db, tx, pgdb.SortedUnique(roots))
}

// childrenFirst reduces the ascending list removed to the dead letters whose dead children are all removed too.
func (r *removalSet) childrenFirst(removed []int64) []int64 {
	children := map[int64]int{} // children being removed, per parent
	mustStay := func(id int64) bool { return children[id] < r.locked[id].dead }
	for _, id := range slices.Backward(removed) { // a child has a higher id than its parent
		if !mustStay(id) {
			children[r.locked[id].parent]++
		}
	}
	return slices.DeleteFunc(removed, mustStay)
}

// removeEligible decides from the locked rows which dead letters to remove, and removes them.
func removeEligible(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, r *removalSet, removal *Removal) (*Deleted, error) {
	trees, err := r.waitingTrees(ctx, db, tx)
	if err != nil {
		return nil, err
	}
	out := &Deleted{}
	purge := removal.isPurge()
	var missing, removed []int64
	for _, id := range r.ids {
		d, ok := r.locked[id]
		switch obstacle := trees[d.root].ObstacleToResuming(); {
		case !ok && !purge:
			missing = append(missing, id)
		case !ok || !d.eligible: // no longer qualifies, or is left for a later purge
		case d.pending > 0:
			out.Refused = append(out.Refused, Refusal{ID: tree.ID(id), Because: RefusedLiveChildren})
		case obstacle != nil && r.live[d.parent]:
			out.Refused = append(out.Refused, RefusalFor(tree.ID(id), obstacle, false))
		case d.parent == 0 || r.isLocked(d.parent) || r.ended[d.parent]:
			removed = append(removed, id)
		case !purge:
			return nil, pgdb.ErrTreeChanged
		}
	}
	action := "delete"
	if purge {
		action = "purge"
		removed = r.childrenFirst(removed)
	}
	if removal.archive != nil {
		archived, err := removal.archive(tx, removed)
		if err != nil {
			return nil, err
		}
		removed = r.childrenFirst(archived)
	}
	refused, err := refuseMissing(ctx, db, tx, missing)
	if err != nil {
		return nil, err
	}
	out.Refused = append(out.Refused, refused...)
	if len(removed) == 0 {
		return out, nil
	}
	removing, removedChildren := pgdb.SetOf(removed), map[int64]int32{}
	var withParent []int64 // entries whose parents remain
	for _, id := range removed {
		if parent := r.locked[id].parent; parent != 0 && !removing[parent] && !r.ended[parent] {
			withParent = append(withParent, id)
			removedChildren[parent]++
		}
	}
	parents := pgdb.SortedKeys(removedChildren)
	counts := pgdb.Column(parents, func(id int64) int32 { return removedChildren[id] })
	if _, out.Cancelled, err = CountAffected(ctx, db, tx, withParent); err != nil {
		return nil, err
	}
	values := params{
		"ids": removed, "with_parent": withParent, "parents": parents, "removed_children": counts,
		"action": action, "actor": removal.Actor.Actor, "reason": pgdb.OrNull(removal.Actor.Reason),
	}
	if err := removeSQL().query(ctx, db, tx, pgdb.ScanTxRow(&out.Entries), values); err != nil {
		return nil, err
	}
	err = eachLeftParent(ctx, db, tx, parents, func(p leftParent) {
		switch {
		case p.cascades:
			out.cancelling = append(out.cancelling, p.root)
		case p.runnable && r.live[p.id]:
			out.Woken = append(out.Woken, p.queue)
			out.Resumed++
		}
	})
	out.Woken = pgdb.SortedUnique(out.Woken)
	return out, err
}
