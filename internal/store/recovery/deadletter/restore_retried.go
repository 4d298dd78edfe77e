package deadletter

import (
	"context"
	"sync"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// retriedSQL lists the jobs that had one of the keys $1 until they were retried, with their states; "" means that no
// table has the job. An audit row may name many of the keys, and is parsed once. It uses audit_dropped_keys, which needs a
// bitmap scan, then audit_pkey, jobs_pkey, dead_jobs_pkey and history_id. It takes no locks.
var retriedSQL = sync.OnceValue(func() string {
	return `SELECT r.key, r.job, coalesce(
		(SELECT CASE WHEN closing IS NULL THEN state ELSE 'cancelled' END FROM {s}.jobs WHERE id = r.job),
		(SELECT state FROM {s}.dead_jobs WHERE id = r.job),
		(SELECT CASE WHEN ` + stands("h") + ` THEN state ELSE 'cancelled' END FROM {s}.history h WHERE id = r.job LIMIT 1), '')
	FROM (SELECT DISTINCT a.id FROM unnest($1::text[]) AS k(key) CROSS JOIN LATERAL (SELECT id FROM {s}.audit
		WHERE action = 'drop_keys' AND {s}.dropped_keys(detail) COLLATE "C" && ARRAY[k.key] OFFSET 0) a) found
	CROSS JOIN LATERAL (SELECT detail FROM {s}.audit WHERE id = found.id OFFSET 0) a
	CROSS JOIN LATERAL json_to_recordset(a.detail -> 'keys') AS r(job bigint, key text)
	WHERE (r.key IN (SELECT unnest($1::text[]))) IS TRUE`
})

// retriedJobs are the newest jobs in each state that had a key until they were retried. Zero means none.
type retriedJobs struct{ live, completed, dead, gone tree.ID }

// addRetried adds the successors that lost the key when they were retried. Only one job holds a key at a time, so a higher
// id held it later. It must run after successorsSQL, so that one of the two finds a job that is retried meanwhile.
func addRetried(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, list []successors) error {
	if len(list) == 0 {
		return nil
	}
	byKey := map[string]retriedJobs{}
	var key string
	var id tree.ID
	var state tree.State
	read := pgdb.ScanEach([]any{&key, &id, &state}, func() {
		r := byKey[key]
		switch {
		case state == "":
			r.gone = max(r.gone, id)
		case state == tree.Completed:
			r.completed = max(r.completed, id)
		case state == tree.Dead:
			r.dead = max(r.dead, id)
		case state.Live():
			r.live = max(r.live, id)
		}
		byKey[key] = r
	})
	keys := pgdb.SortedUnique(pgdb.Column(list, func(s successors) string { return s.key }))
	err := pgdb.ReadWithFixedPlan(ctx, tx, func(tx pgdb.Tx) error {
		if err := pgdb.QueryTx(ctx, tx, `SELECT set_config('enable_bitmapscan', 'on', true)`, nil, pgdb.DiscardRows); err != nil {
			return err
		}
		return pgdb.QueryTx(ctx, tx, db.SQL(retriedSQL()), []any{keys}, read)
	})
	for i := range list {
		list[i].add(byKey[list[i].key])
	}
	return err
}

// add takes the retried jobs that are newer than the dead letter, where it has no such successor yet.
func (s *successors) add(r retriedJobs) {
	if r.live > s.id && (s.live == 0 || s.terminating) {
		s.live, s.terminating = r.live, false
	}
	if r.completed > s.id && s.completed == 0 {
		s.completed = r.completed
	}
	if r.dead > s.id && s.later == 0 {
		s.later = r.dead
	}
	s.unknown = s.unknown || r.gone > s.id
}
