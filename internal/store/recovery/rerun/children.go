package rerun

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"iter"
	"maps"
	"slices"

	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/payload"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/endstate"
	"github.com/coppicehq/coppice/tree"
)

// Fingerprint identifies a child in any tree: by its kind and args, and by how many earlier siblings have the same.
type Fingerprint struct {
	Digest string
	Repeat int
}

// Siblings assigns the fingerprints of one parent's children, in order.
type Siblings map[string]int

// Next returns the fingerprint of the next child. Its args are valid JSON, and not encrypted.
func (s Siblings) Next(kind string, args json.RawMessage) Fingerprint {
	text, _ := json.Marshal([]any{kind, args})
	digest := fmt.Sprintf("%.12x", sha256.Sum256(text))
	s[digest]++
	return Fingerprint{digest, s[digest]}
}

// Child is a child that a step has had.
type Child struct {
	ID          tree.ID
	Fingerprint Fingerprint
	Kind        string
	Args        json.RawMessage
	Done        tree.ID // the job, if its result can be reused; otherwise 0
	Decided     bool    // an operator gave its result
}

// countersSQL reads the root of job $1, and how many children it has had. It uses the primary keys and history_id, without locks.
const countersSQL = `SELECT root_id, ` + jobsql.ChildCount + ` FROM {s}.jobs p WHERE id = $1::bigint
	UNION ALL SELECT root_id, ` + jobsql.ChildCount + ` FROM {s}.dead_jobs p WHERE id = $1::bigint
	UNION ALL SELECT root_id, ` + jobsql.ChildCount + ` FROM {s}.history p WHERE id = $1::bigint LIMIT 1`

var childArgsSQL = `SELECT * FROM ` + childrenOf(`id, kind, args::text`) + ` ORDER BY id`

// LatestChildren visits the stored children of the step's last fan-out, and reports whether none is missing. It fails on ciphertext
// that it cannot read, which would match nothing.
func (w Work) LatestChildren(ctx context.Context, db *pgdb.DB, visit func(Child)) (whole bool, err error) {
	if len(w.Parents) == 0 {
		return false, nil
	}
	return w.visitChildren(ctx, db, w.lastParent(), visit)
}

// AllChildren is like [Work.LatestChildren] for all of the step's fan-outs, oldest first.
func (w Work) AllChildren(ctx context.Context, db *pgdb.DB, visit func(Child)) error {
	for _, parent := range w.Parents {
		if _, err := w.visitChildren(ctx, db, parent, visit); err != nil {
			return err
		}
	}
	return nil
}

func (w Work) visitChildren(ctx context.Context, db *pgdb.DB, parent tree.ID, visit func(Child)) (whole bool, err error) {
	var root tree.ID
	var missing int
	if err := pgdb.QueryTx(ctx, db.Autocommit(), db.SQL(countersSQL), []any{int64(parent)}, pgdb.ScanTxRow(&root, &missing)); err != nil {
		return false, err
	}
	stored := root != 0
	if i, _ := slices.BinarySearch(w.Trees, parent); !stored && i > 0 { // a root has a lower id than its jobs
		root = w.Trees[i-1]
	}
	seen := Siblings{}
	err = pgdb.QueryTx(ctx, db.Autocommit(), db.SQL(childArgsSQL), []any{int64(root), int64(parent)}, pgdb.EachRow(func(row pgdb.RowScanner) (err error) {
		var c Child
		var state endstate.State
		if err := row.Scan(&c.ID, &c.Kind, (*[]byte)(&c.Args), &state); err != nil {
			return err
		}
		if c.Args, err = db.Cipher().Decrypt(payload.Args(c.Kind), c.Args); err != nil {
			return fmt.Errorf("job %d: %w", c.ID, err)
		}
		if isReusable(state) {
			c.Done, c.Decided = c.ID, state.IsDecision()
		}
		c.Fingerprint = seen.Next(c.Kind, c.Args)
		visit(c)
		missing--
		return nil
	}))
	return stored && missing <= 0, err
}

// Outcomes maps every child that the step has had to the latest job that completed it, or else to zero.
func (w Work) Outcomes(ctx context.Context, db *pgdb.DB) (map[Fingerprint]tree.ID, error) {
	done := map[Fingerprint]tree.ID{}
	return done, w.AllChildren(ctx, db, func(c Child) { done[c.Fingerprint] = cmp.Or(c.Done, done[c.Fingerprint]) })
}

// grandchildrenSQL lists the finished children of the jobs $2 in the trees $1. It uses history_tree, without locks.
const grandchildrenSQL = `SELECT j.* FROM unnest($1::bigint[]) AS t(root), unnest($2::bigint[]) AS u(parent) CROSS JOIN LATERAL (
	SELECT parent_id, id, kind, ` + endstate.OfHistoryRow + ` FROM {s}.history j WHERE root_id = t.root AND parent_id = u.parent OFFSET 0) j ORDER BY j.id`

// Row is the latest job that a step has had for a row with steps of its own.
type Row struct {
	Child
	Steps map[string]tree.ID // those that have finished, by kind; zero if the result cannot be reused
}

// Rows returns every row that the step has had.
func (w Work) Rows(ctx context.Context, db *pgdb.DB) (map[Fingerprint]Row, error) {
	rows := map[Fingerprint]Row{}
	err := w.AllChildren(ctx, db, func(c Child) { rows[c.Fingerprint] = Row{c, map[string]tree.ID{}} })
	if err != nil || len(rows) == 0 {
		return nil, err
	}
	stepsOf := make(map[int64]map[string]tree.ID, len(rows))
	for _, row := range rows {
		stepsOf[int64(row.ID)] = row.Steps
	}
	var parent int64
	var c Child
	var state endstate.State
	args := []any{pgdb.Bigints(w.Trees), slices.Collect(maps.Keys(stepsOf))}
	return rows, pgdb.QueryTx(ctx, db.Autocommit(), db.SQL(grandchildrenSQL), args, pgdb.ScanEach([]any{&parent, &c.ID, &c.Kind, &state}, func() {
		if !isReusable(state) {
			c.ID = 0
		}
		stepsOf[parent][c.Kind] = c.ID
	}))
}

// FanOut is a list of jobs that have yet to be written, such as an engine.Insertion.
type FanOut interface {
	// Jobs yields the jobs with their indexes, each before its children.
	Jobs() iter.Seq2[int, tree.Spec]
	// Apply changes the job at an index.
	Apply(i int, options ...tree.Option) error
}

// MarkCompleted gives the metadata of [Reuse] to those children of the step's new fan-out that have completed before. A child with
// children or dependencies runs again, because its args alone do not determine its result.
func (w Work) MarkCompleted(ctx context.Context, db *pgdb.DB, children FanOut) error {
	done, err := w.Outcomes(ctx, db)
	if err != nil || len(done) == 0 {
		return err
	}
	seen := Siblings{}
	for i, child := range children.Jobs() {
		if child.Parent >= 0 || child.Meta[reserved.ReusedFrom] != "" {
			continue
		}
		if id := done[seen.Next(child.Kind, child.Args)]; id != 0 && !child.Finalizes && len(child.After()) == 0 {
			if err := children.Apply(i, tree.Meta(reserved.ReusedFrom, id.String())); err != nil {
				return err
			}
		}
	}
	return nil
}
