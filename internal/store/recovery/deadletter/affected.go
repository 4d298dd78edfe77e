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
// parent, and asks the condition that the real statement will ask.

// The fates of an [AffectedJob].
const (
	FateStarts    = "starts"
	FateCancelled = "cancelled"
	FateStarted   = "started"
	FateWaits     = "waits"
)

// Affected is the live jobs of the same trees that change if some dead letters are deleted, dismissed or completed.
type Affected struct {
	Starts    int64         `json:"starts" doc:"Nothing else holds them up, so they start at once, as far as their queues and limits allow."`
	Cancelled int64         `json:"cancelled" doc:"They cannot run without the dead letters."`
	Started   int64         `json:"started" doc:"Parents that tolerate the dead letters, and are ready or running already."`
	Waits     int64         `json:"waits" doc:"They still wait for something else, such as another child or a release."`
	First     []AffectedJob `json:"first" doc:"Up to five of each sort."`
}

// AffectedJob is one of [Affected].
type AffectedJob struct {
	ID   tree.ID `json:"id"`
	Kind string  `json:"kind"`
	Key  string  `json:"key,omitempty"`
	Fate string  `json:"fate" enum:"starts,cancelled,started,waits"`
}

const affectedNamed = 5

// IsFinal reports whether a tree acts on the change at once.
func (a Affected) IsFinal() bool { return a.Starts+a.Cancelled+a.Started > 0 }

// Plus adds those of other trees.
func (a Affected) Plus(more Affected) Affected {
	sum := Affected{a.Starts + more.Starts, a.Cancelled + more.Cancelled, a.Started + more.Started, a.Waits + more.Waits, nil}
	named := map[string]int{}
	for _, job := range slices.Concat(a.First, more.First) {
		if named[job.Fate]++; named[job.Fate] <= affectedNamed {
			sum.First = append(sum.First, job)
		}
	}
	return sum
}

// affectedExpr is the [Affected] as JSON. The dead letters d leave their parents, unless they have live children. changed has the
// other jobs that change, with their id and fate. The fate is NULL if it depends on the counters. A root tolerates exactly its dead
// optional steps, so the leaving of one changes nothing. It uses jobs_pkey.
func affectedExpr(changed string) string {
	return `coalesce((SELECT json_build_object('starts', count(*) FILTER (WHERE fate = 'starts'), 'cancelled', count(*) FILTER (WHERE fate = 'cancelled'),
			'started', count(*) FILTER (WHERE fate = 'started'), 'waits', count(*) FILTER (WHERE fate = 'waits'),
			'first', json_agg(json_build_object('id', id, 'kind', kind, 'key', child_key, 'fate', fate) ORDER BY id) FILTER (WHERE nth <= 5))
		FROM (SELECT *, row_number() OVER (PARTITION BY fate ORDER BY id) AS nth FROM (
			SELECT p.id, p.kind, p.child_key, CASE WHEN m.fate = 'cancelled' THEN m.fate WHEN p.state <> 'waiting' THEN 'started'
				WHEN p.held OR p.run_at > now() THEN 'waits' WHEN m.fate IS NOT NULL THEN m.fate
				WHEN ` + jobsql.CanFinalize + ` THEN 'starts' ELSE 'waits' END AS fate
			FROM (SELECT id, sum(n) AS n, sum(dead) AS dead, min(fate) AS fate FROM (
				SELECT parent_id AS id, 0 AS n, optional::integer - 1 AS dead, NULL::text AS fate FROM d WHERE d.pending = 0 AND parent_id IS NOT NULL
				UNION ALL SELECT u.* FROM (` + changed + `) c CROSS JOIN LATERAL (VALUES (c.id, 0, 0, c.fate),
					(CASE WHEN c.fate = 'cancelled' THEN (SELECT parent_id FROM {s}.jobs WHERE id = c.id) END, 1, 0, NULL)) u
			) changes GROUP BY id) m CROSS JOIN LATERAL (SELECT * FROM {s}.jobs p WHERE p.id = m.id AND p.closing IS NULL OFFSET 0) p
		) fates) named HAVING count(*) > 0), '{}')`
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
			THEN 'starts' ELSE 'waits' END AS fate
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
