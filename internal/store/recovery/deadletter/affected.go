package deadletter

import (
	"context"
	"slices"
	"sync"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// A count of finalizers does not say what a delete sets off. A parent with two dead children goes on waiting if one is deleted, and starts
// within milliseconds if both are, after which no dismissal can be taken back. So a plan applies its changes to the counters of each
// parent, and asks the condition that the real statement will ask. The job that starts is often only a group, so the plan goes on to the
// steps and ancestors that wait for it.

// The fates of an [AffectedJob].
const (
	FateStarts    = "starts"
	FateFollows   = "follows"
	FateCancelled = "cancelled"
	FateStarted   = "started"
	FateWaits     = "waits"
)

// Affected is the live jobs of the same trees that change if some dead letters are deleted, dismissed or completed.
type Affected struct {
	Starts    int64         `json:"starts" doc:"Nothing else holds them up, so they start at once, as far as their queues and limits allow."`
	Follows   int64         `json:"follows" doc:"They run by themselves as soon as their other children, dependencies, needs and conditions allow."`
	Cancelled int64         `json:"cancelled" doc:"They cannot run without the dead letters."`
	Started   int64         `json:"started" doc:"Parents that tolerate the dead letters, and are ready or running already."`
	Waits     int64         `json:"waits" doc:"They still need an operator: they are held, in a paused queue, or have another dead child."`
	First     []AffectedJob `json:"first" doc:"Up to five of each sort."`
}

// AffectedJob is one of [Affected].
type AffectedJob struct {
	ID   tree.ID `json:"id"`
	Kind string  `json:"kind"`
	Key  string  `json:"key,omitempty"`
	Fate string  `json:"fate" enum:"starts,follows,cancelled,started,waits"`
}

const affectedNamed = 5

// Plus adds those of other trees.
func (a Affected) Plus(more Affected) Affected {
	sum := Affected{a.Starts + more.Starts, a.Follows + more.Follows, a.Cancelled + more.Cancelled, a.Started + more.Started, a.Waits + more.Waits, nil}
	named := map[string]int{}
	for _, job := range slices.Concat(a.First, more.First) {
		if named[job.Fate]++; named[job.Fate] <= affectedNamed {
			sum.First = append(sum.First, job)
		}
	}
	return sum
}

// awaitsOperator is true of a live job p that nothing but a release or a resume lets start. It uses queues_pkey.
const awaitsOperator = `(p.held OR (SELECT paused_at IS NOT NULL FROM {s}.queues WHERE name = p.queue) IS TRUE)`

// directSQL defines direct as the jobs that change at once, with their fates. The dead letters d leave their parents, unless they have
// live children. changed has the other jobs that change, with their id and fate. The fate is NULL if it depends on the counters. A root
// tolerates exactly its dead optional steps, so the leaving of one changes nothing. It uses jobs_pkey.
func directSQL(changed string) string {
	return `direct AS MATERIALIZED (
		SELECT p.id, p.parent_id, p.kind, p.child_key, ` + jobsql.Blocked + ` AS blocked,
			CASE WHEN m.fate = 'cancelled' THEN m.fate WHEN p.state <> 'waiting' THEN 'started'
				WHEN ` + awaitsOperator + ` OR NOT ` + jobsql.Tolerated + ` THEN 'waits' WHEN p.run_at > now() THEN 'follows'
				WHEN m.fate IS NOT NULL THEN m.fate WHEN ` + jobsql.CanFinalize + ` THEN 'starts' ELSE 'follows' END AS fate
		FROM (SELECT id, sum(n) AS n, sum(dead) AS dead, min(fate) AS fate FROM (
			SELECT parent_id AS id, 0 AS n, optional::integer - 1 AS dead, NULL::text AS fate FROM d WHERE d.pending = 0 AND parent_id IS NOT NULL
			UNION ALL SELECT u.* FROM (` + changed + `) c CROSS JOIN LATERAL (VALUES (c.id, 0, 0, c.fate),
				(CASE WHEN c.fate = 'cancelled' THEN (SELECT parent_id FROM {s}.jobs WHERE id = c.id) END, 1, 0, NULL)) u
		) changes GROUP BY id) m CROSS JOIN LATERAL (SELECT * FROM {s}.jobs p WHERE p.id = m.id AND p.closing IS NULL OFFSET 0) p)`
}

// reachedSQL defines reached as direct, and the jobs that wait for those which go on: ancestors, dependents, and the children of
// dependents. The dependents are looked up in one object, since reading the siblings for each step is quadratic in a chain. A finalizer's
// own children are not among them, unless it is blocked. It uses jobs_pkey and jobs_blocked.
const reachedSQL = `near AS (
		SELECT id, parent_id FROM direct WHERE fate IN ('starts', 'follows')
		UNION SELECT n.* FROM near CROSS JOIN LATERAL (SELECT id, parent_id FROM {s}.jobs WHERE id = near.parent_id
			UNION ALL SELECT id, parent_id FROM {s}.jobs WHERE ` + jobsql.BlockedBelow + `near.id OFFSET 0) n
	), after AS MATERIALIZED (SELECT jsonb_object_agg(key, ids) AS dependents FROM (
		SELECT near.parent_id || ' ' || k.key AS key, jsonb_agg(near.id) AS ids
		FROM near CROSS JOIN LATERAL (SELECT meta FROM {s}.jobs WHERE id = near.id OFFSET 0) j, unnest(` + jobsql.After + `) AS k(key) GROUP BY 1) g
	), reached AS (
		SELECT * FROM direct
		UNION SELECT p.id, p.parent_id, p.kind, p.child_key, ` + jobsql.Blocked + `,
			CASE WHEN ` + awaitsOperator + ` OR NOT ` + jobsql.Tolerated + ` THEN 'waits' ELSE 'follows' END
		FROM reached r CROSS JOIN LATERAL (
			SELECT r.parent_id
			UNION ALL SELECT jsonb_array_elements_text((SELECT dependents FROM after) -> (r.parent_id || ' ' || r.child_key))::bigint
			UNION ALL SELECT id FROM {s}.jobs WHERE r.blocked AND ` + jobsql.BlockedBelow + `r.id OFFSET 0) n(id)
		CROSS JOIN LATERAL (SELECT * FROM {s}.jobs p WHERE p.id = n.id OFFSET 0) p, (SELECT 0 AS dead) m
		WHERE r.fate IN ('starts', 'follows') AND p.state = 'waiting' AND p.closing IS NULL AND (n.id IN (SELECT id FROM direct)) IS NOT TRUE)`

// affectedExpr is the [Affected] as JSON. changed is as in [directSQL].
func affectedExpr(changed string) string {
	return `coalesce((WITH RECURSIVE ` + directSQL(changed) + `, ` + reachedSQL + `
		SELECT json_build_object('starts', count(*) FILTER (WHERE fate = 'starts'), 'follows', count(*) FILTER (WHERE fate = 'follows'),
			'cancelled', count(*) FILTER (WHERE fate = 'cancelled'), 'started', count(*) FILTER (WHERE fate = 'started'),
			'waits', count(*) FILTER (WHERE fate = 'waits'),
			'first', json_agg(json_build_object('id', id, 'kind', kind, 'key', child_key, 'fate', fate) ORDER BY id) FILTER (WHERE nth <= 5))
		FROM (SELECT *, row_number() OVER (PARTITION BY fate ORDER BY id) AS nth FROM reached) named HAVING count(*) > 0), '{}')`
}

// removalExpr is [affectedExpr] for a removal, whose [jobsql.AffectedWithout] is f.
func removalExpr() string {
	return affectedExpr(`SELECT id, CASE WHEN cancelled THEN 'cancelled' END AS fate FROM f`)
}

// unblockedSQL selects the steps whose last dependencies are among the dead letters d. Needs, a condition, children or a signal may still
// keep one from running. It uses jobs_blocked and the index of the results' keys.
const unblockedSQL = `SELECT c.* FROM (SELECT parent_id AS parent, array_agg(child_key) AS keys FROM d WHERE child_key IS NOT NULL GROUP BY 1) g
	CROSS JOIN LATERAL (
		SELECT id, CASE WHEN ` + jobsql.BlockedLeaf + ` AND NOT (` + jobsql.HasNeeds + `) AND ` + jobsql.Conditions + ` IS NULL
			THEN 'starts' ELSE 'follows' END AS fate
		FROM {s}.jobs WHERE ` + jobsql.BlockedBelow + `g.parent AND ` + jobsql.After + ` && g.keys
			AND NOT EXISTS (SELECT FROM unnest(` + jobsql.After + `) AS a(key) WHERE a.key <> ALL (g.keys) AND (SELECT outcome FROM {s}.results
				WHERE parent_id = g.parent AND child_key BETWEEN a.key AND a.key ORDER BY child_key LIMIT 1) IS DISTINCT FROM 'completed')
		OFFSET 0) c`

// namedDeadSQL defines d as the dead letters $1.
const namedDeadSQL = `WITH d AS MATERIALIZED (SELECT d.* FROM unnest($1::bigint[]) AS u(id)
	CROSS JOIN LATERAL (SELECT pending, ` + jobsql.LeavingColumns + ` FROM {s}.dead_jobs d WHERE d.id = u.id OFFSET 0) d)`

var (
	afterRemovalSQL    = sync.OnceValue(func() string { return namedDeadSQL + `, ` + finalizersAboveSQL() + ` SELECT ` + removalExpr() })
	afterCompletionSQL = sync.OnceValue(func() string { return namedDeadSQL + ` SELECT ` + affectedExpr(unblockedSQL) })
)

// AffectedByRemoval predicts what follows if some dead letters leave their trees. It takes no locks.
func AffectedByRemoval(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, ids []int64) (Affected, error) {
	return readAffected(ctx, db, tx, afterRemovalSQL(), ids)
}

// AffectedByCompletion predicts what follows if an operator completes them. It takes no locks.
func AffectedByCompletion(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, ids []int64) (Affected, error) {
	return readAffected(ctx, db, tx, afterCompletionSQL(), ids)
}

func readAffected(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, text string, ids []int64) (a Affected, err error) {
	if len(ids) > 0 {
		err = pgdb.QueryTx(ctx, tx, db.SQL(text), []any{ids}, pgdb.ScanTxRow(&a))
	}
	return a, err
}
