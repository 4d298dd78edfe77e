package needs

import (
	"cmp"
	"context"
	"fmt"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/standing"
	"github.com/coppicehq/coppice/store/storetype"
)

// These statements use the primary keys.
const (
	// lockPeriodSQL locks the period of run $1, and reports whether another run has replaced that one.
	lockPeriodSQL = `SELECT p.root_id IS DISTINCT FROM $1::bigint FROM {s}.periods p WHERE (p.schedule, p.starts_at, p.position, p.kind) =
		(SELECT schedule, starts_at, position, kind FROM {s}.period_runs WHERE root_id = $1::bigint) FOR UPDATE`

	// unlessCompleted is run r, or NULL if it has completed. An acceptance covers the rest of the run that it names, so that a repeat
	// in progress does not outdate the step again. Whatever changes a completed run is a later repeat, which it must not cover.
	unlessCompleted = `CASE WHEN r.state <> 'completed' THEN r.root_id END`

	// acceptEdgesSQL counts the present work of the needed periods as used.
	acceptEdgesSQL = `UPDATE {s}.need_edges e SET waived_at = now(), waived_by = $3::text, waived_why = $4::text, outdated_at = NULL, outdated_by = NULL,
			(used_root, used_at) = (SELECT (SELECT ` + unlessCompleted + ` FROM {s}.period_runs r WHERE root_id = n.root), clock_timestamp()
				FROM {s}.need_state({name}, e) n)
		WHERE job_id = ANY ($1::bigint[]) AND ((job_id, number) IN (SELECT * FROM unnest($1::bigint[], $2::integer[]))) IS TRUE`

	// acceptSiblingsSQL does the same for the inputs $3 in the step's own run. An input that was accepted before and has changed again
	// is not accepted along with them.
	acceptSiblingsSQL = `UPDATE {s}.period_steps s SET accepted_at = now(),
			accepted_run = (SELECT ` + unlessCompleted + ` FROM {s}.period_runs r WHERE root_id = $1::bigint),
			accepted_inputs = ARRAY(SELECT unnest(accepted_inputs) EXCEPT SELECT unnest(outdated_by) UNION SELECT unnest($3::text[])),
			outdated_by = (SELECT array_agg(input) FROM unnest(outdated_by) AS input WHERE input <> ALL ($3::text[])),
			outdated_at = CASE WHEN NOT outdated_by <@ $3::text[] THEN outdated_at END
		WHERE root_id = $1::bigint AND job_id = $2::bigint`
)

// Accept records that one step's work is good enough, although these inputs of it have changed or are outdated. Errors: [ErrNotWaiting]
// if its period has a new run by now. Locks: that of releasers, the step's period, and then its edges.
func Accept(ctx context.Context, db *pgdb.DB, inputs []*standing.Input, by storetype.By) error {
	step := inputs[0].User
	var jobs []int64
	var numbers []int32
	var siblings []string
	for _, in := range inputs {
		if in.Edge == nil {
			siblings = append(siblings, in.Step)
			continue
		}
		jobs = append(jobs, int64(in.Edge.Job))
		numbers = append(numbers, in.Edge.Number)
	}
	root := int64(step.Tree)
	writes := []pgdb.Step{{SQL: db.SQL(acceptEdgesSQL), Args: []any{jobs, numbers, by.Actor, by.Reason}}}
	if siblings != nil {
		writes = append(writes, pgdb.Step{SQL: db.SQL(acceptSiblingsSQL), Args: []any{root, int64(step.Job), siblings}})
	}
	err := pgdb.Pipeline(ctx, db, pgdb.TxOptions{LockWait: pgdb.LongWait}, func(tx pgdb.Tx) error {
		if err := lock(ctx, db, tx, true); err != nil {
			return err
		}
		var replaced bool
		if err := pgdb.QueryTx(ctx, tx, db.SQL(lockPeriodSQL), []any{root}, pgdb.ScanTxRow(&replaced)); err != nil || replaced {
			return cmp.Or(err, ErrNotWaiting)
		}
		if err := pgdb.ExecSteps(ctx, tx, writes); err != nil {
			return err
		}
		return waiverDetail{Needs: pgdb.Column(inputs, (*standing.Input).String), Outdated: true}.record(ctx, db, tx, step.Job, root, by)
	})
	if err != nil {
		return fmt.Errorf("accept the outdated job %d: %w", step.Job, db.ExplainMissing(err))
	}
	return nil
}

// ReviewUnrepaired lets the steps that a repair left behind meet needs again, if they were accepted. A releaser would do so too, but
// another rerun might outdate them before that. If a row is locked, it is left to the releaser after all.
func ReviewUnrepaired(ctx context.Context, db *pgdb.DB) error {
	err := pgdb.Pipeline(ctx, db, pgdb.TxOptions{LockWait: pgdb.BriefWait}, func(tx pgdb.Tx) error {
		if err := lock(ctx, db, tx, true); err != nil {
			return err
		}
		return db.ExecTx(ctx, tx, `SELECT {s}.review_unrepaired({name})`)
	})
	if pgdb.IsLockTimeout(err) {
		return nil
	}
	return err
}
