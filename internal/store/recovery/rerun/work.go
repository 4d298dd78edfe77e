package rerun

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/endstate"
	"github.com/coppicehq/coppice/tree"
)

// Work is what a step, which is a child of the root, has done in a tree and in those that it has replaced. The caller stores it from one
// tree to the next.
type Work struct {
	Done       tree.ID   `json:"done,omitempty"`        // a completed job with its result
	Parents    []tree.ID `json:"parents,omitempty"`     // its jobs that fanned out, oldest first
	Trees      []tree.ID `json:"trees,omitempty"`       // the roots of those jobs
	Decided    bool      `json:"decided,omitempty"`     // an operator gave its result
	DecidedRow bool      `json:"decided_row,omitempty"` // an operator gave the result of a job below it

	expired bool // Done is no longer stored
}

// Change is what has happened to a step since it did its work.
type Change struct {
	Requested   bool // the user wants it to run again
	Edited      bool // its definition differs
	NewInputs   bool // one of its dependencies has yet to run
	MayOverrule bool // the user has asked to repeat steps, and so accepts that operators' results are lost
}

// The errors of [Work.Survives].
var (
	ErrDecided    = errors.New("an operator completed the step")
	ErrDecidedRow = errors.New("an operator completed a row of the step")
	ErrExpired    = errors.New("the step's result is no longer in the history")
)

// Survives reports whether the work is still valid after a change. Otherwise the step starts over. An edit does not affect the
// children that an unfinished step has completed, or a result that an operator gave.
func (w Work) Survives(c Change) (bool, error) {
	outdated := c.NewInputs || c.Edited && w.Done != 0 && !w.Decided
	switch {
	case c.Requested, outdated && c.MayOverrule:
		return false, nil
	case outdated && w.DecidedRow:
		return false, ErrDecidedRow
	case outdated && w.Decided:
		return false, ErrDecided
	case !outdated && w.expired:
		return false, ErrExpired
	}
	return !outdated, nil
}

func isReusable(state endstate.State) bool {
	return endstate.Decide(state, endstate.Continue) == endstate.Reuse
}

// childrenOf returns the FROM item j of the children of job $2 in tree $1, with their end_state. It uses the three indexes of trees,
// without locks.
func childrenOf(columns string) string {
	const where = ` j WHERE root_id = $1::bigint AND parent_id = $2::bigint`
	return `(SELECT ` + columns + `, 'live' AS end_state FROM {s}.jobs` + where + `
		UNION ALL SELECT ` + columns + `, ` + endstate.OfDeadRow + ` FROM {s}.dead_jobs` + where + `
		UNION ALL SELECT ` + columns + `, ` + endstate.OfHistoryRow + ` FROM {s}.history` + where + `) j`
}

var stepsSQL = `SELECT * FROM ` + childrenOf(`id, coalesce(child_key, ''),
	round > 0 AND (`+jobsql.BlockedBeforeStart+`) IS NOT TRUE AND kind <> '`+tree.SignalKind+`'`)

const (
	// decidedBelowSQL lists the ancestors of the jobs of tree $1 that an operator completed. It uses history_tree, the primary keys and
	// history_id, without locks.
	decidedBelowSQL = `WITH RECURSIVE above (id) AS (
		SELECT parent_id FROM {s}.history j WHERE root_id = $1::bigint AND parent_id > $1::bigint
			AND ` + endstate.OfHistoryRow + ` = '` + string(endstate.CompletedByOperator) + `'
		UNION SELECT p.parent_id FROM above a CROSS JOIN LATERAL (SELECT parent_id FROM {s}.jobs WHERE id = a.id
			UNION ALL SELECT parent_id FROM {s}.dead_jobs WHERE id = a.id UNION ALL SELECT parent_id FROM {s}.history WHERE id = a.id LIMIT 1) p
		WHERE p.parent_id > $1::bigint
	) SELECT id FROM above`

	// rowParentsSQL finds, for each kind below the steps of tree $1, the first parent of a finished job. It uses history_tree, without locks.
	rowParentsSQL = `SELECT kind, min(parent_id) FROM {s}.history WHERE root_id = $1::bigint AND parent_id > $1::bigint GROUP BY kind`
)

type stepJob struct {
	id        tree.ID
	fannedOut bool
	state     endstate.State
}

// Steps is the state of the steps of a tree.
type Steps struct {
	db           *pgdb.DB
	root         tree.ID
	jobs         map[string]stepJob // by key
	decidedBelow map[tree.ID]bool   // the jobs below which an operator has completed one
	rowParents   map[string]tree.ID // by kind; rows outlive a step that died as a finalizer and was deleted
}

// ReadSteps reads the steps of a tree. There are none if root is zero.
func ReadSteps(ctx context.Context, db *pgdb.DB, root tree.ID) (*Steps, error) {
	s := &Steps{db, root, map[string]stepJob{}, map[tree.ID]bool{}, map[string]tree.ID{}}
	if root == 0 {
		return s, nil
	}
	var j stepJob
	var name string
	return s, db.Transact(ctx, pgdb.TxOptions{Snapshot: true}, func(snapshot pgx.Tx) error {
		tx, id := pgdb.PgxTx(snapshot), int64(root)
		return cmp.Or(
			pgdb.QueryTx(ctx, tx, db.SQL(stepsSQL), []any{id, id}, pgdb.ScanEach([]any{&j.id, &name, &j.fannedOut, &j.state}, func() { s.jobs[name] = j })),
			pgdb.QueryTx(ctx, tx, db.SQL(decidedBelowSQL), []any{id}, pgdb.ScanEach([]any{&j.id}, func() { s.decidedBelow[j.id] = true })),
			pgdb.QueryTx(ctx, tx, db.SQL(rowParentsSQL), []any{id}, pgdb.ScanEach([]any{&name, &j.id}, func() { s.rowParents[name] = j.id })),
		)
	})
}

// Len returns how many of the steps are still stored.
func (s *Steps) Len() int { return len(s.jobs) }

// Add returns the stored work of a step together with what it has done in this tree. rowKind is the kind of its rows, or "" if it has none.
func (s *Steps) Add(ctx context.Context, w Work, key, rowKind string) (_ Work, err error) {
	j, stored := s.jobs[key]
	if parent := cmp.Or(j.id, s.rowParents[rowKind]); j.fannedOut || !stored && parent != 0 {
		w.Parents = slices.Compact(append(slices.Clone(w.Parents), parent))
		w.Trees = slices.Compact(append(slices.Clone(w.Trees), s.root))
	}
	w.DecidedRow = w.DecidedRow || s.decidedBelow[j.id]
	switch {
	case stored && isReusable(j.state):
		w.Done = j.id
	case w.Done == 0:
		return w, nil
	default:
		if j.state, err = endstate.OfJob(ctx, s.db, s.db.Autocommit(), w.Done); err != nil || !isReusable(j.state) {
			w.expired = true
			return w, err
		}
	}
	w.Decided = w.Decided || j.state.IsDecision()
	switch {
	case len(w.Parents) == 0 || slices.Contains(w.Parents, w.Done):
	case j.state.IsDecision(): // the result is not that of any rows
		w.Parents = nil
	case rowKind != "": // a tree of 0.3.0 has reused steps without their rows, so the job that has them is the better one to copy
		if j.state, err = endstate.OfJob(ctx, s.db, s.db.Autocommit(), w.lastParent()); err == nil && isReusable(j.state) {
			w.Done = w.lastParent()
		}
	}
	return w, err
}

func (w Work) lastParent() tree.ID { return w.Parents[len(w.Parents)-1] }
