package deadletter

import (
	"context"
	"fmt"
	"slices"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// replacedSQL reads the dead letters $1, and whether any must stay in the queue. It uses the primary keys, without locks.
const replacedSQL = `SELECT array_agg(d.claim_seq ORDER BY u.n), array_agg(d.dead ORDER BY u.n), bool_or(d.kept OR ` + isProtected + `) IS TRUE
	FROM unnest($1::bigint[]) WITH ORDINALITY AS u(id, n) CROSS JOIN LATERAL (SELECT * FROM {s}.dead_jobs WHERE id = u.id OFFSET 0) d`

// Replaced is the dead letters whose work a rerun takes over. With a parent, it must have all of that parent's dead children.
type Replaced struct {
	// Protected means that one is kept, or that its queue has a floor or an archive. They must then not be cancelled.
	Protected bool

	ids, seqs    []int64
	deadChildren []int32
}

// ReadReplaced reads such dead letters, without locks.
func ReadReplaced(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, ids []int64) (Replaced, error) {
	r := Replaced{ids: ids}
	err := pgdb.QueryTx(ctx, tx, db.SQL(replacedSQL), []any{ids}, pgdb.ScanTxRow(&r.seqs, &r.deadChildren, &r.Protected))
	return r, err
}

// Cancel moves the dead letters to the history, and returns how many it has moved. They are not dismissed, because that would forbid
// their work in later reruns. The caller has locked them, and their tree has no live jobs.
func (r Replaced) Cancel(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, successor tree.ID, by storetype.By) (n int, err error) {
	notes := slices.Repeat([]string{fmt.Sprintf("replaced by tree %d", successor)}, len(r.ids))
	args := []any{
		r.ids, r.seqs, r.deadChildren, notes,
		[]int64{},
		[]int32{},
		by.Actor, pgdb.OrNull(by.Reason),
		slices.Repeat([]int64{int64(successor)}, len(r.ids)), nil, nil,
	}
	err = pgdb.QueryTx(ctx, tx, db.SQL(cancelSkippedSQL()), args, pgdb.ScanTxRow(&n))
	return n, err
}
