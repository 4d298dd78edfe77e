package schedule

import (
	"context"
	"sync"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
)

// waitChange is what a transaction has found out about a run with needs.
type waitChange struct {
	root     int64
	schedule string
	waits    bool // a step waits for needs
	idle     bool
	released bool // a step has stopped waiting
	worked   bool // it had work before the transaction
}

// saveWaitsSQL writes waiting_runs, and keeps the time spent waiting out of the runs' deadlines.
//
// While a step waits, the deadlines of the blocked jobs are set aside, and in an idle run all are. They start again afterward, or at
// the run's turn if it is held. The root's deadline also starts again when a step stops waiting, and so does one that passed while the
// run waited for a scheduler. It uses the primary keys and jobs_tree.
var saveWaitsSQL = sync.OnceValue(func() string {
	return `WITH runs AS MATERIALIZED (
		SELECT u.*, coalesce((SELECT deadline_jobs FROM {s}.waiting_runs WHERE root_id = u.root), '{}') AS set_aside,
			(SELECT true FROM {s}.schedule_waits WHERE schedule = u.name AND root_id = u.root) IS TRUE AS awaits_turn
		FROM unnest($1::bigint[], $2::text[], $3::boolean[], $4::boolean[], $5::boolean[], $6::boolean[])
			AS u(root, name, waits, idle, released, worked)
	), limited AS MATERIALIZED (
		SELECT u.root, j.id, j.created_at, j.deadline_at, CASE
			WHEN u.waits AND (u.idle OR ` + jobsql.Blocked + `) THEN 'set aside'
			WHEN u.awaits_turn THEN 'at its turn'
			WHEN j.deadline_at IS NULL OR (u.released AND j.id = u.root) OR (NOT u.worked AND j.deadline_at <= now()) THEN 'start' END AS next
		FROM runs u CROSS JOIN LATERAL ` + jobsOf("ARRAY[u.root]") + `
		WHERE j.closing IS NULL AND (isfinite(j.deadline_at) OR j.id = ANY (u.set_aside))
	), changed AS MATERIALIZED (
		SELECT * FROM limited WHERE next = 'start' OR (next IS NOT NULL AND deadline_at IS NOT NULL)
	), ` + jobsql.SaveDeadlines("changed") + `, moved AS (
		UPDATE {s}.jobs p SET deadline_at = CASE c.next WHEN 'start' THEN clock_timestamp() + ` + jobsql.GivenDeadline + ` END
		FROM changed c WHERE p.id = ANY (ARRAY[c.id])
	), postponed AS (
		UPDATE {s}.schedule_waits w SET deadline_jobs = w.deadline_jobs || l.ids
		FROM (SELECT root, array_agg(id) AS ids FROM limited WHERE next = 'at its turn' GROUP BY root) l
		WHERE w.schedule = ANY ($2::text[]) AND w.root_id = ANY (ARRAY[l.root])
	), ended AS (
		DELETE FROM {s}.waiting_runs WHERE root_id = ANY (ARRAY(SELECT root FROM runs WHERE NOT waits AND NOT idle))
	)
	INSERT INTO {s}.waiting_runs AS w (root_id, schedule, idle, deadline_jobs)
	SELECT u.root, u.name, u.idle, ARRAY(SELECT id FROM limited l WHERE l.root = u.root AND next = 'set aside') FROM runs u WHERE waits OR idle
	ON CONFLICT (root_id) DO UPDATE SET idle = excluded.idle, deadline_jobs = excluded.deadline_jobs
	WHERE (w.idle, w.deadline_jobs) <> (excluded.idle, excluded.deadline_jobs)`
})

func (t *turnChanges) saveWaits(ctx context.Context, db *pgdb.DB, tx pgdb.Tx) error {
	if len(t.waits) == 0 {
		return nil
	}
	return db.ExecTx(ctx, tx, saveWaitsSQL(),
		pgdb.Column(t.waits, func(w waitChange) int64 { return w.root }),
		pgdb.Column(t.waits, func(w waitChange) string { return w.schedule }),
		pgdb.Column(t.waits, func(w waitChange) bool { return w.waits }),
		pgdb.Column(t.waits, func(w waitChange) bool { return w.idle }),
		pgdb.Column(t.waits, func(w waitChange) bool { return w.released }),
		pgdb.Column(t.waits, func(w waitChange) bool { return w.worked }))
}
