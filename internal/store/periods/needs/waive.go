package needs

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// ErrNotWaiting means that a job has no needs, has been released, or has ended.
var ErrNotWaiting = errors.New("the job does not wait for needs")

// maxAudited bounds the edges that a row of the audit log names.
const maxAudited = 100

// Waiver selects the edges of a step that an operator does without.
type Waiver struct {
	Job    tree.ID
	Match  func(Edge) bool // nil: all
	DryRun bool
}

// These statements use the primary keys.
const (
	// waivableSQL returns the run of the step $1, if that is live or dead and not released.
	waivableSQL = `SELECT root_id FROM {s}.need_steps WHERE job_id = $1::bigint AND released_at IS NULL AND ` + queueOfJob + ` IS NOT NULL`
	queueOfJob  = `(SELECT queue FROM {s}.jobs WHERE id = $1::bigint UNION ALL SELECT queue FROM {s}.dead_jobs WHERE id = $1::bigint LIMIT 1)`

	waiveSQL = `UPDATE {s}.need_edges SET waived_at = now(), waived_by = $3::text, waived_why = $4::text, outdated_at = NULL, outdated_by = NULL,
		used_root = NULL, used_at = NULL WHERE job_id = $1::bigint AND number = ANY ($2::integer[])`

	auditSQL = `INSERT INTO {s}.audit (job_id, root_id, action, queue, actor, reason, detail)
		VALUES ($1::bigint, $2::bigint, 'waive_need', coalesce(` + queueOfJob + `, (SELECT queues[1] FROM {s}.schedules
			WHERE name = (SELECT schedule FROM {s}.period_runs WHERE root_id = $2::bigint))), $3::text, $4::text, $5::text::json)`
)

// Waive records that a step does without the selected edges, and returns them. A releaser then starts the step if it needs nothing else.
// A dead step keeps the waiver for its retry. Errors: [ErrNotWaiting]. Locks: that of releasers, and then the edges.
func Waive(ctx context.Context, db *pgdb.DB, w Waiver, by storetype.By) (edges []Edge, err error) {
	if !w.DryRun {
		if err := by.Check(); err != nil {
			return nil, err
		}
		if strings.TrimSpace(by.Reason) == "" {
			return nil, errors.New("a reason is required to waive a need")
		}
	}
	err = pgdb.Pipeline(ctx, db, pgdb.TxOptions{LockWait: pgdb.LongWait}, func(tx pgdb.Tx) (err error) {
		edges, err = w.apply(ctx, db, tx, by)
		return err
	})
	if err != nil && !errors.Is(err, pgdb.ErrRollback) {
		return nil, fmt.Errorf("waive the needs of job %d: %w", w.Job, db.ExplainMissing(err))
	}
	return edges, nil
}

func (w Waiver) apply(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, by storetype.By) ([]Edge, error) {
	if err := lock(ctx, db, tx, true); err != nil {
		return nil, err
	}
	var root int64
	if err := pgdb.QueryTx(ctx, tx, db.SQL(waivableSQL), []any{int64(w.Job)}, pgdb.ScanTxRow(&root)); err != nil {
		return nil, err
	}
	if root == 0 {
		return nil, ErrNotWaiting
	}
	if err := resolve(ctx, db, tx, []int64{root}); err != nil {
		return nil, err
	}
	edges, err := readEdges(ctx, db, tx, w.Job, Unmet)
	if err != nil {
		return nil, err
	}
	edges = pgdb.Without(edges, func(e Edge) bool { return w.Match != nil && !w.Match(e) })
	if len(edges) == 0 || w.DryRun {
		return edges, pgdb.ErrRollback
	}
	numbers := pgdb.Column(edges, func(e Edge) int32 { return int32(e.Number) })
	if err := db.ExecTx(ctx, tx, waiveSQL, int64(w.Job), numbers, by.Actor, by.Reason); err != nil {
		return nil, err
	}
	return edges, waiverDetail{Needs: pgdb.Column(edges, Edge.String)}.record(ctx, db, tx, w.Job, root, by)
}

// waiverDetail is the detail of a row of the audit log.
type waiverDetail struct {
	Needs    []string `json:"needs"`
	Count    int      `json:"count"`
	Outdated bool     `json:"outdated,omitzero"`
}

// record audits a decision about a step, and has a releaser examine its run.
func (d waiverDetail) record(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, job tree.ID, root int64, by storetype.By) error {
	d.Count = len(d.Needs)
	d.Needs = d.Needs[:min(d.Count, maxAudited)]
	detail, _ := json.Marshal(d) // strings always encode
	if err := db.ExecTx(ctx, tx, auditSQL, int64(job), root, by.Actor, by.Reason, string(detail)); err != nil {
		return err
	}
	return Check(ctx, db, tx, root)
}
