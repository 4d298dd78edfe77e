package deadletter

import (
	"context"
	"slices"
	"sync"

	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/endstate"
	"github.com/coppicehq/coppice/tree"
)

// readSet is a restore's view of its trees. It is first read without locks, to determine what to lock, and then read
// again under the locks, which keep it stable.
type readSet struct {
	// intact is set if every parent of a dead letter in these trees is live or dead, so there are no orphans. Unless a
	// job is terminating, a dead letter's position in its tree then does not matter, and dead is empty.
	intact bool

	liveToLock []int64 // jobs that may regain children or be released, and live descendants of orphans to detach; ascending
	deadToLock []int64 // dead parents, ascending

	dead       map[int64]deadNode // the entries and their dead ancestors
	live       map[int64]*liveParent
	lockedDead map[int64]bool      // dead parents that are locked
	ended      map[int64]*endedJob // ended ancestors, from the history

	used       map[int64]bool // with Reopen, the ended ancestors and orphans whose outcome must stay
	withInputs map[int64]bool // orphans with dependencies or of pipeline files, if they would be detached

	// The results of decide.

	chosen     []int64         // trees to restore, in entry order; a detached orphan is its own tree
	firstEntry map[int64]int64 // the entry whose retry restores the tree
	refused    []Refusal
	vanished   []int64        // entries that are no longer dead letters
	reopened   map[int64]bool // a subset of ended
	detached   map[int64]bool // orphans that become roots
	only       *onlyPaths     // nil: whole trees

	skip skipSet // with SkipSuperseded or SupersededBy

	decided                []int64              // the undecided dead letters that the request names
	staying                map[int64]stayingJob // the dead letters that stay because of the others
	released, releasedTops []int64              // with Release, the live jobs to release and the tops of their branches
}

// deadNode is a dead letter's position in its tree.
type deadNode struct {
	parent, root int64
	optional     bool // it is an optional step, whose retry reopens a completed root
	isRow        bool // it is a row that has taken its waiting steps with it, and so returns only as a whole
}

// liveParent is a live job that may regain children, as read under its lock.
type liveParent struct {
	id, root    int64
	dead        int // children in the dead-letter queue
	regained    int // of these, the ones to restore; set by regainingParents
	running     bool
	worker      int64
	terminating bool // it, or a live ancestor, is terminating
	inStep      bool // it is running a once-only effect and must not be restarted
	held        bool // jobs added under it are held
	queue       string
	keys        jobsql.Keys
	waiting     bool
	suspended   bool // this restore returned it to waiting
}

// endedJob is an ancestor that has left the live table and the dead-letter queue.
type endedJob struct {
	id, parent, root     int64
	state                tree.State // "": there is no record of it
	end                  endstate.State
	completed, inHistory int  // completed children, and how many of them are in the history
	dead                 int  // children in the dead-letter queue
	interrupted          bool // it completed in the middle of a once-only effect
}

const (
	// chainSQL climbs from dead letters through their dead ancestors, by dead_jobs_pkey.
	chainSQL = `WITH RECURSIVE ancestors AS (
			SELECT d.id, d.parent_id, d.root_id, d.on_dead, ` + jobsql.IsOptional + ` AS optional FROM unnest($1::bigint[]) AS u(id)
			CROSS JOIN LATERAL (SELECT * FROM {s}.dead_jobs d WHERE d.id = u.id OFFSET 0) d
			UNION
			SELECT d.id, d.parent_id, d.root_id, d.on_dead, ` + jobsql.IsOptional + ` FROM ancestors
				CROSS JOIN LATERAL (SELECT * FROM {s}.dead_jobs d WHERE d.id = ancestors.parent_id OFFSET 0) d
		) SELECT id, coalesce(parent_id, 0), root_id, optional, on_dead = '` + reserved.FailLast + `' FROM ancestors`
	// reopenableSQL lists jobs and their ancestors, climbing through dead letters and completed jobs. It uses
	// dead_jobs_pkey and history_id.
	reopenableSQL = `WITH RECURSIVE ancestors AS (
			SELECT unnest($1::bigint[]) AS id
			UNION
			SELECT p.parent_id FROM ancestors CROSS JOIN LATERAL (
				SELECT parent_id FROM {s}.dead_jobs WHERE id = ancestors.id
				UNION ALL
				SELECT parent_id FROM {s}.history WHERE id = ancestors.id AND state = 'completed'
				LIMIT 1) p
			WHERE p.parent_id IS NOT NULL
		) SELECT id FROM ancestors`
	// deadParentsSQL lists the parents of the trees' dead letters, using only dead_jobs_tree, and whether each is dead
	// (dead_jobs_pkey) or live (jobs_pkey). It avoids EXISTS, for which the planner may first read all ids of a table.
	deadParentsSQL = `SELECT p.parent_id, coalesce((SELECT 'dead' FROM {s}.dead_jobs d WHERE d.id = p.parent_id),
			(SELECT 'live' FROM {s}.jobs j WHERE j.id = p.parent_id), '')
		FROM unnest($1::bigint[]) AS u(root)
		CROSS JOIN LATERAL (
			SELECT DISTINCT d.parent_id FROM {s}.dead_jobs d WHERE d.root_id = u.root AND d.parent_id IS NOT NULL) p`
	// subtreeParentsSQL lists the dead parents at and below some dead letters, by dead_jobs_tree.
	subtreeParentsSQL = `WITH RECURSIVE subtree AS (
			SELECT d.id, d.root_id, d.parent_id, d.round FROM unnest($1::bigint[]) AS u(id)
			CROSS JOIN LATERAL (SELECT * FROM {s}.dead_jobs d WHERE d.id = u.id OFFSET 0) d
			UNION
			SELECT c.id, c.root_id, c.parent_id, c.round FROM subtree b CROSS JOIN LATERAL (
				SELECT * FROM {s}.dead_jobs c WHERE c.root_id = b.root_id AND c.parent_id = b.id OFFSET 0) c
			WHERE b.round > 0
		) SELECT DISTINCT parent_id FROM subtree WHERE parent_id IS NOT NULL`
	// terminatingAncestorsSQL lists the given live jobs and their ancestors up to the first that is terminating, each
	// once, using jobs_pkey. It skips trees that have no terminating job (jobs_closing).
	terminatingAncestorsSQL = `WITH RECURSIVE ancestors AS (
			SELECT j.id, j.parent_id, j.closing FROM unnest($1::bigint[], $2::bigint[]) AS u(id, root)
			CROSS JOIN LATERAL (SELECT * FROM {s}.jobs j WHERE j.id = u.id OFFSET 0) j
			WHERE (SELECT true FROM {s}.jobs c WHERE c.root_id = u.root AND c.closing IS NOT NULL LIMIT 1)
			UNION
			SELECT p.id, p.parent_id, p.closing FROM ancestors
				CROSS JOIN LATERAL (SELECT * FROM {s}.jobs p WHERE p.id = ancestors.parent_id OFFSET 0) p WHERE ancestors.closing IS NULL
		) SELECT id, coalesce(parent_id, 0), closing IS NOT NULL FROM ancestors`
)

// nonDeadSQL finds the state of jobs that are not dead letters, using jobs_pkey, history_id, history_tree and
// dead_jobs_tree. A required child that left since the job started counts as a result that is gone.
var nonDeadSQL = sync.OnceValue(func() string {
	return `SELECT u.id, EXISTS (SELECT FROM {s}.jobs j WHERE j.id = u.id OFFSET 0), coalesce(h.state, ''), coalesce(h.parent_id, 0),
		coalesce(h.root_id, 0), d.n, coalesce(h.completed, 0) + (` + jobsql.MissingChild("h") + ` IS NOT NULL
			OR ` + jobsql.RequiresChildren("h.meta") + ` AND d.n < h.dead AND d.optional IS NOT TRUE)::integer,
		CASE WHEN $2::boolean AND h.state = 'completed' THEN (
			SELECT count(*) FROM {s}.history c WHERE c.root_id = h.root_id AND c.parent_id = h.id AND c.state = 'completed')
		ELSE 0 END, h.effect IS NOT NULL, coalesce(h.end_state, 'purged')
	FROM unnest($1::bigint[]) AS u(id)
	LEFT JOIN LATERAL (SELECT *, ` + endstate.OfHistoryRow + ` AS end_state FROM {s}.history j WHERE j.id = u.id LIMIT 1) h ON true
	CROSS JOIN LATERAL (SELECT count(*) AS n, bool_or(` + jobsql.IsOptional + `) AS optional FROM {s}.dead_jobs c
		WHERE $2::boolean AND h.state = 'completed' AND c.root_id = h.root_id AND c.parent_id = h.id) d`
})

// lockLiveSQL locks and reads live jobs in array order, using jobs_pkey.
func lockLiveSQL(lock string) string {
	return `SELECT l.id, l.root_id, l.dead, l.state = 'running', coalesce(l.worker_id, 0), l.closing IS NOT NULL,
		l.effect IS NOT NULL, l.hold_below, l.queue, coalesce(l.group_key, ''), coalesce(l.limit_key, ''), l.state = 'waiting'
	FROM unnest($1::bigint[]) AS u(id)
	CROSS JOIN LATERAL (SELECT * FROM {s}.jobs j WHERE j.id = u.id OFFSET 0` + lock + `) AS l`
}

// lockIDsSQL locks jobs in array order, using dead_jobs_pkey or history_id. A locked ended job cannot be reopened concurrently.
func lockIDsSQL(table, lock string) string {
	return `SELECT l.id FROM unnest($1::bigint[]) AS u(id)
	CROSS JOIN LATERAL (SELECT id FROM {s}.` + table + ` d WHERE d.id = u.id OFFSET 0` + lock + `) AS l`
}

// loadReadSet finds the rows that a restore of the trees depends on, and reads them again with the given lock clause:
// forUpdate, or noLock for a plan.
func loadReadSet(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, e entrySet, roots []int64, o RestoreOptions, lock string) (*readSet, error) {
	rs, err := findReadSet(ctx, db, tx, e, roots, o)
	if err != nil {
		return nil, err
	}
	if o.Release {
		held, _, err := heldBranches(ctx, db, tx, rs.liveToLock)
		if err != nil {
			return nil, err
		}
		rs.liveToLock = pgdb.Union(rs.liveToLock, held)
	}
	if err := lockAndReread(ctx, db, tx, rs, e, roots, lock); err != nil {
		return rs, err
	}
	if o.Detach {
		if err := readWithInputs(ctx, db, tx, rs); err != nil {
			return nil, err
		}
	}
	if o.Reopen {
		err = readUsed(ctx, db, tx, rs)
	}
	return rs, err
}

// findReadSet reads trees without locks to find the entries' ancestors, the state of those that are neither live nor
// dead, and the rows to lock.
func findReadSet(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, e entrySet, roots []int64, o RestoreOptions) (*readSet, error) {
	rs := &readSet{dead: map[int64]deadNode{}, ended: map[int64]*endedJob{}}
	var lock []int64 // each may be live or dead
	if !o.Only {
		unknown, err := readParents(ctx, db, tx, rs, e.branched(roots))
		if err != nil || rs.intact {
			return rs, err
		}
		lock = slices.Concat(rs.liveToLock, rs.deadToLock, unknown)
	}
	entries, _ := e.entriesOf(roots)
	notDead, err := readAncestors(ctx, db, tx, rs, entries, o.Reopen)
	if err != nil {
		return nil, err
	}
	lock = append(lock, notDead...)
	for _, d := range rs.dead {
		lock = append(lock, d.parent)
	}
	for _, p := range rs.ended {
		lock = append(lock, p.parent)
	}
	var liveDescendants []int64
	if o.Detach {
		orphans := rs.orphans() // these are detached with all their descendants
		if liveDescendants, err = db.QueryIDsTx(ctx, tx, liveDescendantsSQL, orphans); err != nil {
			return nil, err
		}
		entries = pgdb.SortedUnique(append(entries, orphans...))
	}
	if o.Only && o.skips() { // a superseded ancestor is cancelled with all its descendants
		superseded, _, err := findSuperseded(ctx, db, tx, &readSet{}, pgdb.SortedKeys(rs.dead), o)
		if err != nil {
			return nil, err
		}
		entries = append(entries, pgdb.SortedKeys(superseded)...)
	}
	if o.Only {
		entries = append(entries, pgdb.Without(pgdb.SortedKeys(rs.dead), func(id int64) bool { return !rs.dead[id].isRow })...)
		if err := pgdb.QueryTx(ctx, tx, db.SQL(subtreeParentsSQL), []any{entries}, scanIDs(&lock)); err != nil {
			return nil, err
		}
	}
	rs.deadToLock = slices.DeleteFunc(pgdb.SortedUnique(lock), func(id int64) bool { return id == 0 })
	rs.liveToLock = pgdb.Union(rs.deadToLock, liveDescendants)
	return rs, nil
}

// readAncestors climbs from the entries through dead ancestors, and through completed ones if they may be reopened. It
// records the dead and the ended ones in the read set, and returns those that are not dead.
func readAncestors(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, rs *readSet, entries []int64, reopen bool) ([]int64, error) {
	notDead := map[int64]bool{}
	known := func(id int64) bool {
		_, dead := rs.dead[id]
		return id == 0 || dead || notDead[id]
	}
	for climb := entries; len(climb) > 0; {
		if err := readChain(ctx, db, tx, climb, rs.dead); err != nil {
			return nil, err
		}
		unknown := pgdb.Without(climb, known) // the parents of ended jobs
		mayReopen := reopen
		for _, d := range rs.dead {
			mayReopen = mayReopen || d.optional
			if !known(d.parent) {
				unknown = append(unknown, d.parent)
			}
		}
		climb = nil
		var p endedJob
		var live bool
		targets := []any{&p.id, &live, &p.state, &p.parent, &p.root, &p.dead, &p.completed, &p.inHistory, &p.interrupted, &p.end}
		err := pgdb.QueryTx(ctx, tx, db.SQL(nonDeadSQL()), []any{pgdb.SortedUnique(unknown), mayReopen}, pgdb.ScanEach(targets, func() {
			notDead[p.id] = true
			if live {
				return
			}
			rs.ended[p.id] = new(p)
			if reopen && p.state == tree.Completed && !known(p.parent) {
				climb = append(climb, p.parent)
			}
		}))
		if err == nil && len(climb) > 0 {
			climb, err = db.QueryIDsTx(ctx, tx, reopenableSQL, climb)
		}
		if err != nil {
			return nil, err
		}
	}
	return pgdb.SortedKeys(notDead), nil
}

// readParents looks up the parents of all dead letters in the trees, which is usually all that a restore needs. It
// returns those that are neither live nor dead.
func readParents(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, rs *readSet, roots []int64) (unknown []int64, err error) {
	if len(roots) == 0 {
		rs.intact = true
		return nil, nil
	}
	var id int64
	var table string
	err = pgdb.QueryTx(ctx, tx, db.SQL(deadParentsSQL), []any{roots}, pgdb.ScanEach([]any{&id, &table}, func() {
		switch table {
		case "live":
			rs.liveToLock = append(rs.liveToLock, id)
		case "dead":
			rs.deadToLock = append(rs.deadToLock, id)
		default:
			unknown = append(unknown, id)
		}
	}))
	slices.Sort(rs.liveToLock)
	slices.Sort(rs.deadToLock)
	rs.intact = len(unknown) == 0
	return unknown, err
}

// orphans returns the orphans in the chains, by ascending id: dead letters whose parent is neither live nor dead.
func (rs *readSet) orphans() []int64 {
	var orphans []int64
	for id, d := range rs.dead {
		if rs.ended[d.parent] != nil {
			orphans = append(orphans, id)
		}
	}
	return pgdb.SortedUnique(orphans)
}

// readChain reads the given dead letters and their unbroken chains of dead ancestors.
func readChain(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, from []int64, into map[int64]deadNode) error {
	var id int64
	var d deadNode
	targets := []any{&id, &d.parent, &d.root, &d.optional, &d.isRow}
	return pgdb.QueryTx(ctx, tx, db.SQL(chainSQL), []any{from}, pgdb.ScanEach(targets, func() { into[id] = d }))
}

// lockHistory locks the ended ancestors that are in the history.
func lockHistory(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, rs *readSet, lock string) error {
	ids := slices.DeleteFunc(pgdb.SortedKeys(rs.ended), func(id int64) bool { return rs.ended[id].state == "" })
	if len(ids) == 0 || lock == noLock {
		return nil
	}
	found, err := db.QueryIDsTx(ctx, tx, lockIDsSQL("history", lock), ids)
	if err == nil && len(found) != len(ids) {
		err = pgdb.ErrTreeChanged // one was reopened, or its history was purged
	}
	return err
}

// lockAndReread takes the locks in lock order and reads the rows again under them.
func lockAndReread(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, rs *readSet, e entrySet, roots []int64, lock string) error {
	if err := readLive(ctx, db, tx, rs, lock); err != nil {
		return err
	}
	if len(rs.deadToLock) > 0 {
		locked, err := db.QueryIDsTx(ctx, tx, lockIDsSQL(deadTable, lock), rs.deadToLock)
		if err != nil {
			return err
		}
		rs.lockedDead = pgdb.SetOf(locked)
	}
	if err := lockHistory(ctx, db, tx, rs, lock); err != nil {
		return err
	}
	if err := readTerminating(ctx, db, tx, rs); err != nil {
		return err
	}
	if rs.intact {
		return verifyIntact(ctx, db, tx, rs, e, roots)
	}
	ids := pgdb.SortedKeys(rs.dead)
	rs.dead = make(map[int64]deadNode, len(ids))
	return readChain(ctx, db, tx, ids, rs.dead)
}

// readLive locks and reads the live jobs that may regain children.
func readLive(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, rs *readSet, lock string) error {
	rs.live = make(map[int64]*liveParent, len(rs.liveToLock))
	if len(rs.liveToLock) == 0 {
		return nil
	}
	var p liveParent
	targets := []any{
		&p.id, &p.root, &p.dead, &p.running, &p.worker, &p.terminating, &p.inStep, &p.held,
		&p.queue, &p.keys.Group, &p.keys.Limit, &p.waiting,
	}
	return pgdb.QueryTx(ctx, tx, db.SQL(lockLiveSQL(lock)), []any{rs.liveToLock}, pgdb.ScanEach(targets, func() { rs.live[p.id] = new(p) }))
}

// readTerminating notes which of the live jobs have an ancestor that is terminating.
func readTerminating(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, rs *readSet) error {
	if len(rs.live) == 0 {
		return nil
	}
	ids := pgdb.SortedKeys(rs.live)
	roots := pgdb.Column(ids, func(id int64) int64 { return rs.live[id].root })
	parentOf, terminating := map[int64]int64{}, map[int64]bool{}
	var id, parent int64
	var terminates bool
	err := pgdb.QueryTx(ctx, tx, db.SQL(terminatingAncestorsSQL), []any{ids, roots}, pgdb.ScanEach([]any{&id, &parent, &terminates}, func() {
		parentOf[id], terminating[id] = parent, terminates
	}))
	if err != nil || len(parentOf) == 0 {
		return err
	}
	isTerminating := nearest(func(id int64) (int64, bool) {
		if terminating[id] {
			return 0, true
		}
		return parentOf[id], false
	})
	for id, p := range rs.live {
		p.terminating = p.terminating || isTerminating(id)
	}
	return nil
}

// verifyIntact checks the read set of intact trees under the locks, and returns pgdb.ErrTreeChanged if a parent is missing. If a
// live parent is terminating or in a once-only effect, it reads the entries' chains so that they can be decided individually.
func verifyIntact(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, rs *readSet, e entrySet, roots []int64) error {
	if len(rs.live)+len(rs.lockedDead) != len(rs.liveToLock)+len(rs.deadToLock) {
		return pgdb.ErrTreeChanged // a parent has ended, died or been restored
	}
	for _, p := range rs.live {
		rs.intact = rs.intact && !p.terminating && !p.inStep
	}
	if rs.intact {
		return nil
	}
	entries, _ := e.entriesOf(roots)
	return readChain(ctx, db, tx, entries, rs.dead)
}
