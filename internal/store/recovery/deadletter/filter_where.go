package deadletter

import (
	"context"
	"time"

	sq "github.com/Masterminds/squirrel"
	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/base/where"
)

// selection returns the parsed Where of a checked filter.
func (f *DeadFilter) selection() where.Selection { return where.Texts(f.Where).Selection() }

// whereConditions returns the conditions of Where on dead letters d.
func (f *DeadFilter) whereConditions() sq.And {
	table, texts := where.DeadJobs, where.Texts(f.Where)
	if f.dismissed {
		table = where.DismissedJobs
	}
	switch {
	case len(texts) == 0:
		return nil
	case f.unevaluated:
		return sq.And{texts.Unevaluated(table, "d")}
	case f.pinned == nil || texts.Check() != nil: // a condition that only a newer release can parse fails the statement
		return sq.And{texts.Matches(table, "d")}
	}
	holds := func(s where.Selection) sq.And {
		return sq.And{s.Matches(table, "d"), s.ReadsNothingOf(f.pinned.HiddenQueues, table, "d")}
	}
	own, root := f.selection().SplitAtRoot()
	if len(f.pinned.Roots) == 0 {
		return sq.And{holds(own), holds(root)}
	}
	return sq.And{holds(own), sq.Or{holds(root), sq.Expr("d.root_id = ANY (?::bigint[])", f.pinned.Roots)}}
}

// pinnedWhere is what Where depended on when an operation began.
type pinnedWhere struct {
	// HiddenQueues stay unevaluated, even if someone stops hiding them.
	HiddenQueues []string `json:"hidden_queues,omitempty"`
	// Roots are the matching roots that come before another dead letter of their tree. The conditions on them still hold for the rest
	// of the tree after the operation has deleted or edited them.
	Roots []int64 `json:"roots,omitempty"`
}

const (
	// pinWhereSQL reads all of queues, without locks.
	pinWhereSQL = `SELECT now(), ARRAY(SELECT name FROM {s}.queues WHERE hidden ORDER BY name)`
	// precedesDescendant is true of a root d that is not the last of its tree in list order. It uses dead_jobs_tree.
	precedesDescendant = `d.parent_id IS NULL AND d.round > 0 AND EXISTS (
		SELECT FROM {s}.dead_jobs c WHERE c.root_id = d.id AND c.parent_id IS NOT NULL AND c.failed_at >= d.failed_at OFFSET 0)`
)

// pinWhere fixes the meaning of Where for an operation that evaluates it again in each transaction, so that the operation
// reaches the jobs that it has counted. Ages become absolute times. It takes no locks.
func (f *DeadFilter) pinWhere(ctx context.Context, db *pgdb.DB, tx pgx.Tx) error {
	if len(f.Where) == 0 {
		return nil
	}
	var now time.Time
	var pinned pinnedWhere
	if err := tx.QueryRow(ctx, db.SQL(pinWhereSQL)).Scan(&now, &pinned.HiddenQueues); err != nil {
		return err
	}
	fixed, err := where.Fix(f.Where, now)
	if err != nil {
		return err
	}
	f.Where, f.pinned = fixed, &pinned
	if _, root := f.selection().SplitAtRoot(); len(root) == 0 || f.dismissed {
		return nil
	}
	roots := f.withQueueAndTimes(f.selectFrom("d.id")).Where(precedesDescendant)
	return queryBuilt(ctx, db, pgdb.PgxTx(tx), roots, scanIDs(&pinned.Roots))
}

// whereNamesJobs reports whether Where says which jobs or failures are meant, as the fields in skipsRejections do.
func (f *DeadFilter) whereNamesJobs() bool {
	return f.selection().Requires("id", "root", "parent", "queue", "kind", "key", "reason", "fingerprint", "error")
}

// CountUnevaluated counts the dead letters that f leaves out only because its Where cannot be evaluated for them. With quick, it
// reads like [Sample], and reports whether there may be more. It takes no locks. Errors: [jobsql.ErrBadFilter].
func CountUnevaluated(ctx context.Context, db *pgdb.DB, f DeadFilter, quick bool) (n int64, more bool, err error) {
	if err := f.normalize(); err != nil || !f.selection().CanBeUnevaluated() {
		return 0, false, err
	}
	f.unevaluated = true
	if quick && !f.dismissed { // Sample needs the indexes of dead_jobs
		sample, more, err := Sample(ctx, db, f, MaxFilterIDs)
		return int64(len(sample.IDs)), more, err
	}
	n, err = CountDead(ctx, db, f)
	return n, false, err
}
