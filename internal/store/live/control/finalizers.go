package control

import (
	"context"
	"sync"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/onfailure"
	"github.com/coppicehq/coppice/tree"
)

// FinalizersAbove describes the finalizers that would lose a child to a cancellation, and are not selected themselves.
type FinalizersAbove struct {
	Run       int64            `json:"run"`       // would run without the child, once nothing else blocks them
	Cancelled int64            `json:"cancelled"` // all other jobs that would be cancelled: finalizers, dependents and their descendants
	First     []FinalizerAbove `json:"first"`     // up to ten of each sort
}

// FinalizerAbove is one of [FinalizersAbove].
type FinalizerAbove struct {
	ID        tree.ID `json:"id"`
	Kind      string  `json:"kind"`
	Cancelled bool    `json:"cancelled"` // false: it would run
}

// finalizersAboveSQL continues a [Selection]. It removes the selected jobs by grouping, because a join of two CTEs could
// be quadratic.
var finalizersAboveSQL = sync.OnceValue(func() string {
	return `, links AS MATERIALIZED (
		SELECT j.* FROM matched m CROSS JOIN LATERAL (SELECT ` + jobsql.LeavingColumns + ` FROM {s}.jobs j WHERE j.id = m.id OFFSET 0) j
		WHERE m.root_id <> m.id
	), outside AS (
		SELECT id, min(kind) AS kind, bool_or(cancelled) AS cancelled, row_number() OVER (PARTITION BY bool_or(cancelled) ORDER BY id) AS n
		FROM ((` + jobsql.AffectedWithout(`SELECT * FROM links`) + `)
			UNION ALL SELECT id, NULL, NULL, false FROM matched UNION ALL SELECT id, NULL, NULL, false FROM below) f
		GROUP BY id HAVING bool_and(blocked)
	)
	SELECT count(*) FILTER (WHERE NOT cancelled), count(*) FILTER (WHERE cancelled),
		coalesce(json_agg(json_build_object('id', id, 'kind', kind, 'cancelled', cancelled) ORDER BY id) FILTER (WHERE n <= 10), '[]')
	FROM outside`
})

// FinalizersAbove predicts what cancelling the selection would do to other jobs. It takes no locks.
func (s Selection) FinalizersAbove(ctx context.Context, db *pgdb.DB, tx pgx.Tx) (f FinalizersAbove, err error) {
	err = s.Scan(ctx, db, tx, finalizersAboveSQL(), nil, &f.Run, &f.Cancelled, &f.First)
	return f, err
}

// FailureJobs names the failure jobs that cancelling the selection would start. It takes no locks.
func (s Selection) FailureJobs(ctx context.Context, db *pgdb.DB, tx pgx.Tx) (p *tree.FailurePreview, err error) {
	concerned := ` SELECT ARRAY(SELECT m.id FROM matched m WHERE ` + onfailure.DefinedFor("m.root_id") + `)`
	var ids []int64
	if err := s.Scan(ctx, db, tx, concerned, nil, &ids); err != nil || len(ids) == 0 {
		return nil, err
	}
	err = pgdb.ReadWithFixedPlan(ctx, pgdb.PgxTx(tx), func(tx pgdb.Tx) (err error) {
		p, err = onfailure.AfterRemoval(ctx, db, tx, ids)
		return err
	})
	return p, err
}
