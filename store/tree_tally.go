package store

import (
	"context"
	"fmt"

	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// Tally holds the row counts of a tree's jobs, including its root, by outcome.
type Tally struct {
	Live       int64   `db:"live"`       // in any live state
	Completed  int64   `db:"completed"`  // only those kept in the history
	Cancelled  int64   `db:"cancelled"`  // only those kept in the history
	Dead       int64   `db:"dead"`       // in the dead-letter queue
	Finalizers int64   `db:"finalizers"` // completed finalizers, with or without children
	FirstDead  tree.ID `db:"first_dead"` // the oldest dead letter; zero: none
}

// Jobs returns the total number of jobs.
func (t Tally) Jobs() int64 { return t.Live + t.Completed + t.Cancelled + t.Dead }

// tallySQL reads the root by the tables' primary keys and history_id, and the members by jobs_tree, dead_jobs_tree
// and history_tree, all of them. No locks.
const tallySQL = `SELECT count(*) FILTER (WHERE place = 'live') AS live,
	count(*) FILTER (WHERE place = 'history' AND state = 'completed') AS completed,
	count(*) FILTER (WHERE place = 'history' AND state = 'cancelled') AS cancelled,
	count(*) FILTER (WHERE place = 'dead') AS dead,
	count(*) FILTER (WHERE place = 'history' AND state = 'completed' AND round > 0) AS finalizers,
	coalesce(min(id) FILTER (WHERE place = 'dead'), 0) AS first_dead
FROM (
	SELECT 'live' AS place, id, state, round FROM {s}.jobs WHERE id = $1
	UNION ALL SELECT 'live', id, state, round FROM {s}.jobs WHERE root_id = $1 AND parent_id IS NOT NULL
	UNION ALL SELECT 'dead', id, state, round FROM {s}.dead_jobs WHERE id = $1
	UNION ALL SELECT 'dead', id, state, round FROM {s}.dead_jobs WHERE root_id = $1 AND parent_id IS NOT NULL
	UNION ALL SELECT 'history', id, state, round FROM {s}.history WHERE id = $1
	UNION ALL SELECT 'history', id, state, round FROM {s}.history WHERE root_id = $1 AND parent_id IS NOT NULL
) m`

// TreeTally counts every row of a tree, without a limit. It is meant for tests and reports; for interactive use, prefer
// the bounded [Store.TreeCounts]. All counts are zero for an unknown tree.
func (s *Store) TreeTally(ctx context.Context, root tree.ID) (Tally, error) {
	t, err := pgdb.QueryStructs[Tally](ctx, s.db, tallySQL, int64(root))
	if err != nil {
		return Tally{}, fmt.Errorf("tally tree %d: %w", root, err)
	}
	return t[0], nil
}
