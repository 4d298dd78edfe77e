package store

import (
	"context"
	"fmt"
	"strings"
	"sync"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// TreeCountCap is the maximum number of a tree's jobs that [Store.TreeCounts] counts in each table.
const TreeCountCap = 100_000

// TreeCounts holds the number of a tree's jobs, including its root, in each state.
type TreeCounts struct {
	States map[tree.State]int64 // states without jobs are omitted
	// More is set if a table has more than TreeCountCap of the tree's jobs, so the counts are lower bounds.
	More bool
}

// stateCount is a number of jobs in one state.
type stateCount struct {
	Place storetype.Place `db:"place"` // the table whose members were counted; "": the root or its counters
	State tree.State      `db:"state"`
	Jobs  int64           `db:"jobs"`
}

// treeRootSQL returns two CTEs for the tree with the given id: root, read by primary key, and flat, which has the root's
// counters if they cover the whole tree. Any parent other than the root has a higher id, so one probe each of jobs_tree,
// dead_jobs_tree and history_tree detects a second level.
func treeRootSQL(id string) string {
	return strings.ReplaceAll(`root AS (
	SELECT state, pending, completed, dead, cancelled, more_pages, true AS counts FROM {s}.jobs WHERE id = $1
	UNION ALL SELECT state, pending, completed, dead, cancelled, more_pages, true FROM {s}.dead_jobs WHERE id = $1
	UNION ALL SELECT state, pending, completed, dead, cancelled, more_pages, false FROM {s}.history WHERE id = $1
), flat AS MATERIALIZED (
	SELECT pending, completed, dead, cancelled FROM root
	WHERE counts
	AND NOT EXISTS (SELECT FROM {s}.jobs WHERE root_id = $1 AND parent_id > $1)
	AND NOT EXISTS (SELECT FROM {s}.dead_jobs WHERE root_id = $1 AND parent_id > $1)
	AND NOT EXISTS (SELECT FROM {s}.history WHERE root_id = $1 AND parent_id > $1)
)`, "$1", id)
}

// notFlat is true if the root's counters do not cover the whole tree.
const notFlat = `NOT EXISTS (SELECT FROM flat)`

// memberStates selects the states of at most $2 descendants of root in one table, if the condition holds.
func memberStates(table, root, condition string) string {
	return `(SELECT state FROM {s}.` + table + ` WHERE root_id = ` + root + ` AND parent_id IS NOT NULL AND ` + condition + `
		ORDER BY parent_id, id LIMIT $2::bigint) m`
}

// treeCountsSQL reads the root, and at most $2 members each from jobs_tree, dead_jobs_tree and history_tree, in index
// order so that no other plan is cheaper. In a one-level tree, ended children are counted from the root's counters. It
// takes no locks.
var treeCountsSQL = sync.OnceValue(func() string {
	return `WITH ` + treeRootSQL("$1") + `
SELECT '' AS place, state, 1::bigint AS jobs FROM root
UNION ALL
SELECT '', c.state, c.n FROM flat,
	LATERAL (VALUES ('completed', completed::bigint), ('dead', dead), ('cancelled', cancelled)) c (state, n)
WHERE c.n > 0
UNION ALL
SELECT 'live', state, count(*) FROM ` + memberStates("jobs", "$1", "true") + ` GROUP BY state
UNION ALL
SELECT 'dead', state, count(*) FROM ` + memberStates("dead_jobs", "$1", notFlat) + ` GROUP BY state
UNION ALL
SELECT 'history', state, count(*) FROM ` + memberStates("history", "$1", notFlat) + ` GROUP BY state`
})

// TreeCounts counts a tree's jobs by state. In a one-level tree with a live or dead root, ended children are counted
// from the root's counters, which are exact, cost nothing, and include children whose history is gone. Otherwise it
// counts rows, at most TreeCountCap per table, which bounds the cost for any tree. The error wraps [ErrNotFound] if
// nothing is left of the tree.
func (s *Store) TreeCounts(ctx context.Context, root tree.ID) (TreeCounts, error) {
	rows, err := pgdb.QueryStructs[stateCount](ctx, s.db, treeCountsSQL(), int64(root), TreeCountCap+1)
	if err == nil && len(rows) == 0 {
		err = ErrNotFound
	}
	if err != nil {
		return TreeCounts{}, fmt.Errorf("count tree %d: %w", root, err)
	}
	counts := TreeCounts{States: map[tree.State]int64{}}
	read := map[storetype.Place]int64{}
	for _, r := range rows {
		counts.States[r.State] += r.Jobs
		if read[r.Place] += r.Jobs; r.Place != "" && read[r.Place] > TreeCountCap {
			counts.More = true
		}
	}
	return counts, nil
}

// TreeTotals holds the number of a tree's jobs at every depth, including its root. In a tree of several levels, ended
// jobs whose history is not kept are missing.
type TreeTotals struct {
	Live      int64 // in any live state
	Completed int64
	Cancelled int64
	Dead      int64 // in the dead-letter queue
	More      bool  // the tree is too large to count in full, or has pages to come, so these are lower bounds
}

// pageCountCap is how many rows of each table one page of trees counts, in equal shares.
const pageCountCap = 1_000_000

// totalsSQL counts the jobs of the trees $1, in that order, as treeCountsSQL does for one, with at most $2 members from
// each table. It needs no live job's state, so a one-level tree is counted from its root's counters alone. It takes no
// locks.
var totalsSQL = sync.OnceValue(func() string {
	return `SELECT t.* FROM unnest($1::bigint[]) AS u(root) CROSS JOIN LATERAL (
	WITH ` + treeRootSQL("u.root") + `, counted AS (
		SELECT state, 1::bigint AS n, '' AS place FROM root
		UNION ALL SELECT c.*, '' FROM flat,
			LATERAL (VALUES ('live', pending), ('completed', completed), ('dead', dead), ('cancelled', cancelled)) c
		UNION ALL SELECT 'live', count(*), 'live' FROM ` + memberStates("jobs", "u.root", notFlat) + `
		UNION ALL SELECT 'dead', count(*), 'dead' FROM ` + memberStates("dead_jobs", "u.root", notFlat) + `
		UNION ALL SELECT c.*, 'history' FROM (
			SELECT count(*) AS ended, count(*) FILTER (WHERE state = 'completed') AS completed
			FROM ` + memberStates("history", "u.root", notFlat) + `) h,
			LATERAL (VALUES ('completed', completed), ('cancelled', ended - completed)) c
	)
	SELECT coalesce(sum(n) FILTER (WHERE state NOT IN ('completed', 'cancelled', 'dead')), 0)::bigint,
		sum(n) FILTER (WHERE state = 'completed')::bigint, sum(n) FILTER (WHERE state = 'cancelled')::bigint,
		sum(n) FILTER (WHERE state = 'dead')::bigint,
		greatest(max(n) FILTER (WHERE place <> ''), sum(n) FILTER (WHERE place = 'history')) >= $2::bigint
			OR EXISTS (SELECT FROM root WHERE more_pages) OR ` + jobsql.HasLivePages("u.root") + `
	FROM counted
) t`
})

// countTotals sets the Totals of a page of trees.
func (s *Store) countTotals(ctx context.Context, trees []TreeRow) error {
	if len(trees) == 0 {
		return nil
	}
	roots := pgdb.Column(trees, func(t TreeRow) int64 { return int64(t.RootID) })
	totals, err := pgdb.QueryAll(ctx, s.db, pgdb.TxOptions{}, pgx.RowToStructByPos[TreeTotals],
		totalsSQL(), roots, int64(min(TreeCountCap, pageCountCap/len(trees))+1))
	for i := range totals {
		trees[i].Totals = totals[i]
	}
	return err
}

// Tally holds the exact row counts of a tree's jobs, including its root, by outcome.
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

// rowCountsSQL reads the root (the primary keys, history_id) and all its descendants (jobs_tree, dead_jobs_tree,
// history_tree). It takes no locks.
const rowCountsSQL = `SELECT count(*) FILTER (WHERE place = 'live') AS live,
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
	t, err := pgdb.QueryOne(ctx, s.db, pgdb.TxOptions{}, pgx.RowToStructByName[Tally], rowCountsSQL, int64(root))
	if err != nil {
		return Tally{}, fmt.Errorf("count the rows of tree %d: %w", root, err)
	}
	return t, nil
}
