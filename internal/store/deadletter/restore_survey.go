package deadletter

import (
	"context"
	"maps"
	"slices"

	"github.com/coppicehq/coppice/internal/store/jobsql"
	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// survey is a restore's view of its trees. It is first read without locks, to determine what to lock, and then read
// again under the locks, which keep it stable.
type survey struct {
	// intact is set if every parent of a dead letter in these trees is live or dead, so there are no orphans. Unless a
	// job is closing, a dead letter's position in its tree then does not matter, and dead is empty.
	intact bool

	lockLive []int64 // jobs that may regain children, and live descendants of orphans to detach; ascending
	lockDead []int64 // dead parents, ascending

	dead  map[int64]deadRow // the entries and their dead ancestors
	live  map[int64]*liveParent
	inner map[int64]bool   // dead parents that are locked
	past  map[int64]*ended // ended ancestors, from the history

	// The results of decide.

	chosen   []int64         // trees to restore, in entry order; a detached orphan is its own tree
	first    map[int64]int64 // the entry whose retry restores the tree
	refused  []Refusal
	vanished []int64        // entries that are no longer dead letters
	reopened map[int64]bool // a subset of past
	detached map[int64]bool // orphans that become roots
	only     *onlyPaths     // nil: whole trees
}

// deadRow is a dead letter's position in its tree.
type deadRow struct{ parent, root int64 }

// liveParent is a live job that may regain children, as read under its lock.
type liveParent struct {
	id, root int64
	dead     int // children in the dead-letter queue
	ran      bool
	worker   int64
	closing  bool // it, or a live ancestor, is being closed
	busy     bool // it is running a once-only step and must not be restarted
	held     bool // jobs added under it are held
	queue    string
	keys     jobsql.Keys
	waits    bool
	again    bool // this restore returned it to waiting
}

// ended is an ancestor that has left the live table and the dead-letter queue.
type ended struct {
	id, parent, root int64
	state            tree.State // "": there is no record of it
	completed, kept  int        // completed children, and how many of them are in the history
	dead             int        // children in the dead-letter queue
	halfDone         bool       // it completed in the middle of a once-only step
}

const (
	// chainSQL climbs from dead letters through their dead ancestors, by dead_jobs_pkey.
	chainSQL = `WITH RECURSIVE up AS (
			SELECT d.id, d.parent_id, d.root_id FROM unnest($1::bigint[]) AS u(id)
			CROSS JOIN LATERAL (SELECT * FROM {s}.dead_jobs d WHERE d.id = u.id OFFSET 0) d
			UNION
			SELECT d.id, d.parent_id, d.root_id FROM up CROSS JOIN LATERAL (SELECT * FROM {s}.dead_jobs d WHERE d.id = up.parent_id OFFSET 0) d
		) SELECT id, coalesce(parent_id, 0), root_id FROM up`
	// reopenableSQL lists jobs and their ancestors, climbing through dead letters and completed jobs. It uses
	// dead_jobs_pkey and history_id.
	reopenableSQL = `WITH RECURSIVE up AS (
			SELECT unnest($1::bigint[]) AS id
			UNION
			SELECT p.parent_id FROM up CROSS JOIN LATERAL (
				SELECT parent_id FROM {s}.dead_jobs WHERE id = up.id
				UNION ALL
				SELECT parent_id FROM {s}.history WHERE id = up.id AND state = 'completed'
				LIMIT 1) p
			WHERE p.parent_id IS NOT NULL
		) SELECT id FROM up`
	// placesSQL finds the state of jobs that are not dead letters, using jobs_pkey, history_id, history_tree and
	// dead_jobs_tree.
	placesSQL = `SELECT u.id, EXISTS (SELECT FROM {s}.jobs j WHERE j.id = u.id OFFSET 0), coalesce(h.state, ''), coalesce(h.parent_id, 0),
			coalesce(h.root_id, 0), CASE WHEN $2::boolean AND h.state = 'completed' THEN (
				SELECT count(*) FROM {s}.dead_jobs c WHERE c.root_id = h.root_id AND c.parent_id = h.id)
			ELSE 0 END, coalesce(h.completed, 0), CASE WHEN $2::boolean AND h.state = 'completed' THEN (
				SELECT count(*) FROM {s}.history c WHERE c.root_id = h.root_id AND c.parent_id = h.id AND c.state = 'completed')
			ELSE 0 END, h.effect IS NOT NULL
		FROM unnest($1::bigint[]) AS u(id)
		LEFT JOIN LATERAL (SELECT * FROM {s}.history h WHERE h.id = u.id LIMIT 1) h ON true`
	// deadParentsSQL lists the parents of the trees' dead letters, using only dead_jobs_tree, and whether each is dead
	// (dead_jobs_pkey) or live (jobs_pkey). It avoids EXISTS, for which the planner may first read all ids of a table.
	deadParentsSQL = `SELECT p.parent_id, coalesce((SELECT 'dead' FROM {s}.dead_jobs d WHERE d.id = p.parent_id),
			(SELECT 'live' FROM {s}.jobs j WHERE j.id = p.parent_id), '')
		FROM unnest($1::bigint[]) AS u(root)
		CROSS JOIN LATERAL (
			SELECT DISTINCT d.parent_id FROM {s}.dead_jobs d WHERE d.root_id = u.root AND d.parent_id IS NOT NULL) p`
	// deadParentsBelowSQL lists the dead parents at and below some dead letters, by dead_jobs_tree.
	deadParentsBelowSQL = `WITH RECURSIVE below AS (
			SELECT d.id, d.root_id, d.parent_id, d.round FROM unnest($1::bigint[]) AS u(id)
			CROSS JOIN LATERAL (SELECT * FROM {s}.dead_jobs d WHERE d.id = u.id OFFSET 0) d
			UNION
			SELECT c.id, c.root_id, c.parent_id, c.round FROM below b CROSS JOIN LATERAL (
				SELECT * FROM {s}.dead_jobs c WHERE c.root_id = b.root_id AND c.parent_id = b.id OFFSET 0) c
			WHERE b.round > 0
		) SELECT DISTINCT parent_id FROM below WHERE parent_id IS NOT NULL`
	// lockLiveSQL locks by jobs_pkey, in the order of the array, which is ascending.
	lockLiveSQL = `SELECT l.id, l.root_id, l.dead, l.state = 'running', coalesce(l.worker_id, 0), l.closing IS NOT NULL, l.effect IS NOT NULL, l.hold_below,
			l.queue, coalesce(l.group_key, ''), coalesce(l.limit_key, ''), l.state = 'waiting'
		FROM unnest($1::bigint[]) AS u(id)
		CROSS JOIN LATERAL (SELECT * FROM {s}.jobs j WHERE j.id = u.id OFFSET 0`
	forUpdate = ` FOR UPDATE`
	// lockInnerSQL locks by dead_jobs_pkey, in the order of the array.
	lockInnerSQL = `SELECT l.id FROM unnest($1::bigint[]) AS u(id)
		CROSS JOIN LATERAL (SELECT id FROM {s}.dead_jobs d WHERE d.id = u.id OFFSET 0`
	// lockPastSQL locks ended jobs using history_id, in array order, so that they cannot be reopened concurrently.
	lockPastSQL = `SELECT l.id FROM unnest($1::bigint[]) AS u(id)
		CROSS JOIN LATERAL (SELECT id FROM {s}.history h WHERE h.id = u.id OFFSET 0`
	// closingAboveSQL lists the given live jobs and their ancestors up to the first that is closing, each once, using
	// jobs_pkey. It skips trees that have no closing job (jobs_closing).
	closingAboveSQL = `WITH RECURSIVE up AS (
			SELECT j.id, j.parent_id, j.closing FROM unnest($1::bigint[], $2::bigint[]) AS u(id, root)
			CROSS JOIN LATERAL (SELECT * FROM {s}.jobs j WHERE j.id = u.id OFFSET 0) j
			WHERE (SELECT true FROM {s}.jobs c WHERE c.root_id = u.root AND c.closing IS NOT NULL LIMIT 1)
			UNION
			SELECT p.id, p.parent_id, p.closing FROM up CROSS JOIN LATERAL (SELECT * FROM {s}.jobs p WHERE p.id = up.parent_id OFFSET 0) p WHERE up.closing IS NULL
		) SELECT id, coalesce(parent_id, 0), closing IS NOT NULL FROM up`
)

// readSurvey reads trees without locks to find the entries' ancestors, the state of those that are neither live nor dead,
// and the rows to lock.
func readSurvey(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, e restoreEntries, roots []int64, o RestoreOptions) (*survey, error) {
	look := &survey{dead: map[int64]deadRow{}, past: map[int64]*ended{}}
	lock := map[int64]struct{}{}
	if !o.Only {
		unknown, err := surveyParents(ctx, db, tx, look, e.branched(roots))
		if err != nil || look.intact {
			return look, err
		}
		for _, list := range [][]int64{look.lockLive, look.lockDead, unknown} {
			for _, id := range list {
				lock[id] = struct{}{}
			}
		}
	}
	entries, _ := e.within(roots)
	placed := map[int64]struct{}{}
	isNew := func(id int64) bool {
		_, dead := look.dead[id]
		_, known := placed[id]
		return id != 0 && !dead && !known
	}
	for climb := entries; len(climb) > 0; {
		if err := readChain(ctx, db, tx, climb, look.dead); err != nil {
			return nil, err
		}
		var unknown []int64
		note := func(id int64) {
			if isNew(id) {
				unknown = append(unknown, id)
			}
		}
		for _, id := range climb {
			note(id) // the parent of an ended job
		}
		for _, d := range look.dead {
			note(d.parent)
		}
		slices.Sort(unknown)
		unknown = slices.Compact(unknown)
		climb = nil
		err := pgdb.QueryTx(ctx, tx, db.SQL(placesSQL), []any{unknown, o.Reopen}, pgdb.EachRow(func(row pgdb.RowScanner) error {
			var p ended
			var live bool
			if err := row.Scan(&p.id, &live, &p.state, &p.parent, &p.root, &p.dead, &p.completed, &p.kept, &p.halfDone); err != nil {
				return err
			}
			lock[p.id], placed[p.id] = struct{}{}, struct{}{}
			if live {
				return nil
			}
			look.past[p.id] = &p
			if o.Reopen && p.state == tree.Completed && isNew(p.parent) {
				climb = append(climb, p.parent)
			}
			return nil
		}))
		if err == nil && len(climb) > 0 {
			climb, err = db.QueryIDsTx(ctx, tx, reopenableSQL, climb)
		}
		if err != nil {
			return nil, err
		}
	}
	for _, d := range look.dead {
		if d.parent != 0 {
			lock[d.parent] = struct{}{}
		}
	}
	for _, p := range look.past {
		if p.parent != 0 {
			lock[p.parent] = struct{}{}
		}
	}
	below := entries
	var under []int64
	if o.Detach {
		tops := look.tops() // these are detached with all their descendants
		var err error
		if under, err = db.QueryIDsTx(ctx, tx, liveBelowSQL, tops); err != nil {
			return nil, err
		}
		below = pgdb.Union(slices.Sorted(slices.Values(entries)), tops)
	}
	if o.Only {
		parents, err := db.QueryIDsTx(ctx, tx, deadParentsBelowSQL, below)
		if err != nil {
			return nil, err
		}
		for _, id := range parents {
			lock[id] = struct{}{}
		}
	}
	look.lockDead = slices.Sorted(maps.Keys(lock)) // each may be live or dead
	look.lockLive = pgdb.Union(slices.Clone(look.lockDead), under)
	return look, nil
}

// surveyParents looks up the parents of all dead letters in the trees, which is usually all that a restore needs. It
// returns those that are neither live nor dead.
func surveyParents(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, look *survey, roots []int64) (unknown []int64, err error) {
	if len(roots) == 0 {
		look.intact = true
		return nil, nil
	}
	err = pgdb.QueryTx(ctx, tx, db.SQL(deadParentsSQL), []any{roots}, func(rows pgdb.RowScanner) error {
		look.lockLive, look.lockDead, unknown = nil, nil, nil
		return pgdb.ForEachRow(rows, func() error {
			var id int64
			var place string
			err := rows.Scan(&id, &place)
			switch place {
			case "live":
				look.lockLive = append(look.lockLive, id)
			case "dead":
				look.lockDead = append(look.lockDead, id)
			default:
				unknown = append(unknown, id)
			}
			return err
		})
	})
	slices.Sort(look.lockLive)
	slices.Sort(look.lockDead)
	look.intact = len(unknown) == 0
	return unknown, err
}

// tops returns the orphans in the chains, by ascending id: dead letters whose parent is neither live nor dead.
func (look *survey) tops() []int64 {
	var tops []int64
	for id, d := range look.dead {
		if look.past[d.parent] != nil {
			tops = append(tops, id)
		}
	}
	slices.Sort(tops)
	return tops
}

func readChain(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, from []int64, into map[int64]deadRow) error {
	return pgdb.QueryTx(ctx, tx, db.SQL(chainSQL), []any{from}, pgdb.EachRow(func(row pgdb.RowScanner) error {
		var id int64
		var d deadRow
		if err := row.Scan(&id, &d.parent, &d.root); err != nil {
			return err
		}
		into[id] = d
		return nil
	}))
}

// lockSurveyed takes the locks and rereads the surveyed rows under them.
func lockSurveyed(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, look *survey, e restoreEntries, roots []int64) error {
	return readLocked(ctx, db, tx, look, e, roots, forUpdate)
}

// lockAround takes the locks that a restore of the dead letter would take with any options. It locks nothing if the job
// is not a dead letter.
func lockAround(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, id tree.ID) error {
	o := RestoreOptions{Again: true, Detach: true, Reopen: true}
	e, err := restorable(ctx, db, tx, []tree.ID{id}, nil, o, jobsql.By{Actor: "lock"}, &Restored{})
	if err != nil || len(e.roots) == 0 {
		return err
	}
	look, err := readSurvey(ctx, db, tx, e, e.roots, o)
	if err != nil {
		return err
	}
	return lockSurveyed(ctx, db, tx, look, e, e.roots)
}

// lockPast locks the ended ancestors that are in the history.
func lockPast(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, look *survey, lock string) error {
	var past []int64
	for id, p := range look.past {
		if p.state != "" {
			past = append(past, id)
		}
	}
	if len(past) == 0 || lock == "" {
		return nil
	}
	slices.Sort(past)
	there, err := db.QueryIDsTx(ctx, tx, lockPastSQL+lock+`) AS l`, past)
	if err == nil && len(there) != len(past) {
		err = pgdb.ErrTreeChanged // one was reopened, or its history was purged
	}
	return err
}

func readLocked(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, look *survey, e restoreEntries, roots []int64, lock string) error {
	if err := readLive(ctx, db, tx, look, lock); err != nil {
		return err
	}
	look.inner = map[int64]bool{}
	if len(look.lockDead) > 0 {
		inner, err := db.QueryIDsTx(ctx, tx, lockInnerSQL+lock+`) AS l`, look.lockDead)
		if err != nil {
			return err
		}
		for _, id := range inner {
			look.inner[id] = true
		}
	}
	if err := lockPast(ctx, db, tx, look, lock); err != nil {
		return err
	}
	if err := readClosing(ctx, db, tx, look); err != nil {
		return err
	}
	if look.intact {
		return stillIntact(ctx, db, tx, look, e, roots)
	}
	was := pgdb.SortedKeys(look.dead)
	look.dead = make(map[int64]deadRow, len(was))
	return readChain(ctx, db, tx, was, look.dead)
}

// readLive locks and reads the live jobs that may regain children.
func readLive(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, look *survey, lock string) error {
	look.live = make(map[int64]*liveParent, len(look.lockLive))
	if len(look.lockLive) == 0 {
		return nil
	}
	return pgdb.QueryTx(ctx, tx, db.SQL(lockLiveSQL+lock+`) AS l`), []any{look.lockLive}, pgdb.EachRow(func(row pgdb.RowScanner) error {
		var p liveParent
		err := row.Scan(&p.id, &p.root, &p.dead, &p.ran, &p.worker, &p.closing, &p.busy, &p.held, &p.queue, &p.keys.Group, &p.keys.Limit, &p.waits)
		look.live[p.id] = &p
		return err
	}))
}

// readClosing notes which of the live jobs have an ancestor that is being closed.
func readClosing(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, look *survey) error {
	if len(look.live) == 0 {
		return nil
	}
	ids := pgdb.SortedKeys(look.live)
	of := make([]int64, len(ids))
	for i, id := range ids {
		of[i] = look.live[id].root
	}
	parentOf, closing := map[int64]int64{}, map[int64]bool{}
	err := pgdb.QueryTx(ctx, tx, db.SQL(closingAboveSQL), []any{ids, of}, pgdb.EachRow(func(row pgdb.RowScanner) error {
		var id, parent int64
		var closes bool
		err := row.Scan(&id, &parent, &closes)
		parentOf[id], closing[id] = parent, closes
		return err
	}))
	if err != nil || len(parentOf) == 0 {
		return err
	}
	closed := nearest(func(id int64) (int64, bool) {
		if closing[id] {
			return 0, true
		}
		return parentOf[id], false
	})
	for id, p := range look.live {
		p.closing = p.closing || closed(id)
	}
	return nil
}

// stillIntact verifies the survey of intact trees under the locks, and returns pgdb.ErrTreeChanged if a parent is missing. If a
// live parent is closing or busy, it reads the entries' chains so that they can be decided individually.
func stillIntact(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, look *survey, e restoreEntries, roots []int64) error {
	if len(look.live)+len(look.inner) != len(look.lockLive)+len(look.lockDead) {
		return pgdb.ErrTreeChanged // a parent has ended, died or been restored
	}
	for _, p := range look.live {
		look.intact = look.intact && !p.closing && !p.busy
	}
	if look.intact {
		return nil
	}
	entries, _ := e.within(roots)
	return readChain(ctx, db, tx, entries, look.dead)
}
