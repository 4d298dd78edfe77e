package integrity

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/store/storetype"
)

// DefaultCheckRows is how many offending rows [Check] lists per invariant by default.
const DefaultCheckRows = 100

// MaxCheckRows is the maximum number of offending rows that [Check] lists per invariant.
const MaxCheckRows = 10_000

// CheckOptions configure [Check]. The zero value is suitable for a live system.
type CheckOptions struct {
	// Rows is how many offending rows to list per invariant, 1 to MaxCheckRows; the total is counted in any
	// case. Zero: DefaultCheckRows.
	Rows int
	// History also looks for jobs that are in the history twice, which reads an index of every partition in
	// full. False: the history is only searched for the ids of live and dead jobs.
	History bool
}

// Report holds the findings of a check, all from one snapshot.
type Report struct {
	At       time.Time             // the database's clock when the check began
	Checked  int                   // how many invariants were checked
	Findings []storetype.Violation // the broken ones, in the order of the catalog of rules; empty: all hold
}

// checkSettingsSQL raises work_mem, because at the default of 4 MB the check's hash tables spill to disk at about 50,000
// jobs. It disables JIT, which costs more than it saves on such simple statements. Both end with the transaction.
const checkSettingsSQL = `SELECT now() FROM (SELECT set_config('work_mem', '64MB', true), set_config('jit', 'off', true)) s`

// avoidNestedLoopsSQL keeps a check linear when the statistics are stale. After a burst into a table that was analyzed while
// empty, the planner expects one row, and would scan the table once for each job. Lateral lookups still use nested loops.
const avoidNestedLoopsSQL = `SET LOCAL enable_nestloop = off`

// Check searches the whole schema for rows that violate an invariant in docs/internals/README.md. It reads one snapshot
// (REPEATABLE READ, READ ONLY), so concurrent work is neither blocked nor seen half done. It changes nothing, and its
// locks conflict only with DDL.
//
// It costs a fixed number of hash-joined scans of jobs, dead_jobs and results, with 64 MB of memory per hash table, and
// an index probe of every history partition for each live or dead job. Only ctx limits its duration. An error means
// that the check could not be completed, never that it found a violation.
func Check(ctx context.Context, db *pgdb.DB, opts CheckOptions) (Report, error) {
	limit := min(cmp.Or(max(opts.Rows, 0), DefaultCheckRows), MaxCheckRows)
	var r Report
	all := rules(opts.History)
	steps := []pgdb.Step{{SQL: checkSettingsSQL, Rows: pgdb.ScanRow(&r.At)}, {SQL: pgdb.NoTimeoutsSQL}, {SQL: avoidNestedLoopsSQL}}
	for _, rule := range all {
		steps = append(steps, pgdb.Step{SQL: db.SQL(fmt.Sprintf(offendersSQL, rule.sql)), Args: []any{limit}, Rows: readFinding(&r, rule)})
	}
	if err := db.Batch(ctx, pgdb.TxOptions{Plan: pgdb.FreePlan, Snapshot: true, Retry: pgdb.NoRetry}, steps...); err != nil {
		if r.Checked < len(all) && !r.At.IsZero() {
			err = fmt.Errorf("%s: %w", all[r.Checked].invariant, err)
		}
		return Report{}, fmt.Errorf("check invariants: %w", err)
	}
	return r, nil
}

// readFinding returns a reader for offendersSQL that adds a rule's result to the report.
func readFinding(r *Report, rule rule) func(pgx.Rows) error {
	return func(rows pgx.Rows) (err error) {
		f := storetype.Violation{Invariant: rule.invariant, Rule: rule.sentence}
		f.Rows, err = pgx.CollectRows(rows, func(row pgx.CollectableRow) (o storetype.Offender, err error) {
			err = row.Scan(&o.Job, &o.RootID, &o.Detail, &f.Total)
			return o, err
		})
		if err != nil {
			return err
		}
		r.Checked++
		if f.Total > 0 {
			r.Findings = append(r.Findings, f)
		}
		return nil
	}
}

// offendersSQL counts the rows of a rule's query and returns the first ones. Without MATERIALIZED, the planner would
// optimize for the first rows, for example by scanning all jobs for each, although all rows must be counted.
const offendersSQL = `WITH found AS MATERIALIZED (%s)
	SELECT job, root, detail, count(*) OVER () AS total FROM found ORDER BY job, detail LIMIT $1`
