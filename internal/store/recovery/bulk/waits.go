package bulk

import (
	"context"
	"fmt"
	"strings"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/signals"
)

// waitingSteps selects the steps that wait for a signal. It reads all of jobs_unsealed.
const waitingSteps = `SELECT id, root_id, parent_id, bulk_id, ` + signals.NameSQL + ` AS name FROM {s}.jobs
	WHERE ` + signals.Waits + ` OFFSET 0`

// awaitingSQL defines awaiting: the jobs of bulk operation $1 that cannot end before a signal, each with the steps at or below
// it. A blocked job counts if its tree has such a step. It climbs by jobs_pkey, and reads all blocked jobs (jobs_unsealed).
// In the trees $2, a step that waits for needs counts too.
const awaitingSQL = `awaiting AS MATERIALIZED (
		WITH RECURSIVE steps AS ((` + waitingSteps + `) UNION ALL ` + stepsAwaitingNeeds + `), path AS (
			SELECT id AS step, name, id, parent_id, bulk_id FROM steps
			UNION ALL
			SELECT s.id, s.name, j.id, j.parent_id, j.bulk_id FROM (SELECT DISTINCT ON (root_id) * FROM steps ORDER BY root_id, id) s
			JOIN {s}.jobs j USING (root_id) WHERE ` + jobsql.AllBlocked + ` AND j.bulk_id = $1::bigint
			UNION
			SELECT c.step, c.name, p.* FROM path c
			CROSS JOIN LATERAL (SELECT id, parent_id, bulk_id FROM {s}.jobs p WHERE p.id = c.parent_id OFFSET 0) p
		) SELECT step, name, id FROM path WHERE bulk_id = $1::bigint OR id IN (SELECT j.id ` + fromLiveFinalizers + `)
	)`

// awaitedColumns aggregate rows of steps into the fields of [awaited].
const awaitedColumns = `count(*), (array_agg(step ORDER BY step))[:5], (array_agg(name ORDER BY step))[:5]`

// awaited counts steps that wait for a signal or for needs, and names the first few.
type awaited struct {
	count int
	ids   []int64
	names []string
}

// String lists the steps. It is empty if there are none.
func (a awaited) String() string {
	var steps []string
	for i, id := range a.ids {
		if a.names[i] == "" {
			steps = append(steps, fmt.Sprintf("the needs of job %d", id))
		} else {
			steps = append(steps, fmt.Sprintf("%q (job %d)", a.names[i], id))
		}
	}
	if more := a.count - len(steps); more > 0 {
		steps = append(steps, fmt.Sprintf("and %d more", more))
	}
	return strings.Join(steps, ", ")
}

// describeCanaryWait names the holds, signals and needs that a canary's trees wait for, or returns "". It takes no locks.
func describeCanaryWait(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, b *bulkRow) (string, error) {
	const stepsSQL = `SELECT ` + awaitedColumns + ` FROM (` + waitingSteps + `) AS s(step) WHERE root_id = ANY ($1::bigint[])`
	const needsSQL = `SELECT ` + awaitedColumns + ` FROM (SELECT job_id, '' FROM {s}.need_steps
		WHERE root_id = ANY ($1::bigint[]) AND waiting_since IS NOT NULL) AS s(step, name)`
	text, err := describeCanaryHold(ctx, db, tx, b)
	if err != nil {
		return "", err
	}
	for _, wait := range []struct{ query, label string }{{stepsSQL, "signals: "}, {needsSQL, ""}} {
		var a awaited
		err := pgdb.QueryTx(ctx, tx, db.SQL(wait.query), []any{pgdb.Bigints(b.CanaryTrees)}, pgdb.ScanTxRow(&a.count, &a.ids, &a.names))
		if err != nil {
			return "", err
		}
		if a.count > 0 {
			text += "; the canary waits for " + wait.label + a.String()
		}
	}
	return strings.TrimPrefix(text, "; "), nil
}

// canaryHoldSQL finds a tree among $2 in which a job restored by bulk operation $1 is held, and counts such trees. It
// uses jobs_bulk and takes no locks.
const canaryHoldSQL = `SELECT count(*), coalesce(min(u.root), 0) FROM unnest($2::bigint[]) AS u(root)
	WHERE (SELECT true FROM {s}.jobs j WHERE j.judged AND j.bulk_id = $1::bigint AND j.root_id = u.root AND j.held
		AND NOT ` + isHeldForParts + ` LIMIT 1)`

// describeCanaryHold names the holds that keep a canary's trees from finishing, or returns "" if there are none.
func describeCanaryHold(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, b *bulkRow) (string, error) {
	if b.Rerun != nil {
		return describeRerunHold(ctx, db, tx, b)
	}
	var trees, first int64
	args := []any{int64(b.ID), pgdb.Bigints(b.CanaryTrees)}
	if err := pgdb.QueryTx(ctx, tx, db.SQL(canaryHoldSQL), args, pgdb.ScanTxRow(&trees, &first)); err != nil || trees == 0 {
		return "", err
	}
	if trees == 1 {
		return fmt.Sprintf("tree %d is held, so its restored jobs cannot run until it is released", first), nil
	}
	return fmt.Sprintf("%d trees are held, including %d, so their restored jobs cannot run until they are released", trees, first), nil
}
