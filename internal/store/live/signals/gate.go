package signals

import (
	"cmp"
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/gate"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// assess passes a signal through the gate if it completes a step of a scheduled run. Other signals cost no statement.
func (s session) assess(ctx context.Context, step job, m message, r *storetype.SignalReceipt) error {
	completes := r.Status == storetype.SignalDelivered && !r.Corrected && !m.Reject
	if !completes || step.meta[reserved.Schedule] == "" {
		return nil
	}
	assessed, err := gate.Resume(ctx, s.db, s.tx, gate.Signal, gate.Job{ID: step.id, Parent: step.parent, Tree: step.root})
	r.Findings, r.Releases = gate.Merge(assessed.Findings), assessed.Releases
	return cmp.Or(err, assessed.Admit(m.strict))
}

// scheduledSQL selects those of the live jobs $1 that may belong to a schedule. It uses jobs_pkey, without locks.
const scheduledSQL = `SELECT j.* FROM unnest($1::bigint[]) AS u(id) CROSS JOIN LATERAL (
	SELECT id, coalesce(parent_id, 0), root_id FROM {s}.jobs WHERE id = u.id AND ` + jobsql.MayHaveSchedule + ` OFFSET 0) j`

// AssessMany passes one signal for many waiting steps through the gate. A rejection releases nothing.
func AssessMany(ctx context.Context, db *pgdb.DB, steps []tree.ID, d storetype.Delivery) (gate.Outlook, error) {
	if d.Reject {
		return gate.Outlook{}, nil
	}
	jobs, err := pgdb.QueryAll(ctx, db, pgdb.TxOptions{}, pgx.RowToStructByPos[gate.Job], scheduledSQL, pgdb.Bigints(steps))
	if err != nil {
		return gate.Outlook{}, err
	}
	return gate.Resume(ctx, db, db.Autocommit(), gate.Signal, jobs...)
}
