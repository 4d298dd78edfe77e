package settle

import (
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
)

// SetNewKeys gives a job that is released another group and limit. It is not a field or method, because package store exports the type.
func SetNewKeys(o *Outcome, keys jobsql.Keys) { o.newKeys = &keys }

// newKeysSQL changes a job that the same transaction has released, and so has locked (jobs_pkey). At that moment the job neither
// holds capacity nor is parked, so its keys can change without an unpark request of their own.
const newKeysSQL = `UPDATE {s}.jobs SET group_key = $3::text, limit_key = $4::text
	WHERE id = $1::bigint AND claim_seq = $2::bigint AND num_nulls(worker_id) = 1 AND parked IS NOT TRUE`

// MakeOnce makes a job that is released once-only.
func MakeOnce(o *Outcome) { o.makesOnce = true }

// makeOnceSQL is like newKeysSQL.
const makeOnceSQL = `UPDATE {s}.jobs SET once_ms = 0 WHERE id = $1::bigint AND claim_seq = $2::bigint AND num_nulls(worker_id) = 1`

func newKeysSteps(db *pgdb.DB, released []*Outcome) (steps []pgdb.Step) {
	for _, o := range released {
		if o.makesOnce {
			steps = append(steps, pgdb.Step{SQL: db.SQL(makeOnceSQL), Args: []any{int64(o.ID), o.Seq}})
		}
		if k := o.newKeys; k != nil {
			steps = append(steps, pgdb.Step{SQL: db.SQL(newKeysSQL), Args: []any{int64(o.ID), o.Seq, pgdb.OrNull(k.Group), pgdb.OrNull(k.Limit)}})
		}
	}
	return steps
}
