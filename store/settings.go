package store

import "context"

// fixedPlan (docs/internals.md, The fixed plan) restricts the planner to nested loops that are driven by the batch and
// reach tables through an index. A queue table's statistics are always stale, since it was either empty or full when
// analyzed, and a prepared statement keeps the resulting plan. A batch of a thousand could otherwise get a hash join or
// a scan of the wrong index, at a hundred times the cost. The settings are local to the transaction, so they work
// behind a transaction pooler. JIT is off because the cost penalty for disabled plans would trigger it.
const fixedPlan = plannerSettings + `, ` + keepalives

// plannerSettings is the part of fixedPlan that is also used in a caller's transaction.
const plannerSettings = `SELECT set_config('enable_seqscan', 'off', true), set_config('enable_hashjoin', 'off', true),
	set_config('enable_mergejoin', 'off', true), set_config('enable_bitmapscan', 'off', true),
	set_config('enable_sort', 'off', true), set_config('jit', 'off', true)`

// keepalives makes the server notice within a minute that a client has vanished from the network in the
// middle of a transaction, and release its locks. The kernel's defaults take from a quarter of an hour to
// two hours. tcp_user_timeout exists on Linux alone; other servers would log a line each time.
const keepalives = `set_config('tcp_keepalives_idle', '30', true), set_config('tcp_keepalives_interval', '5', true),
	set_config('tcp_user_timeout', CASE WHEN version() LIKE '%linux%' THEN '60000' ELSE '0' END, true)`

// keptPlan is fixedPlan, and keeps each statement's plan for as long as the connection lives. Without it the
// server plans statements with array parameters anew each time, since it underestimates their length. That
// takes four times as long as settling one job, and milliseconds for the statements of a restore.
const keptPlan = fixedPlan + `, set_config('plan_cache_mode', 'force_generic_plan', true)`

// byIndex disables sequential scans but allows all join methods, for large joins that nested loops would make too slow.
const byIndex = `SELECT set_config('enable_seqscan', 'off', true), set_config('jit', 'off', true), ` + keepalives

// claimPlan is keptPlan, and lets the commit return before its WAL is on disk.
const claimPlan = keptPlan + `, set_config('synchronous_commit', 'off', true)`

// freePlan leaves the planner unrestricted, for transactions that read whole tables.
const freePlan = `SELECT ` + keepalives

// planned runs f in the caller's transaction under the fixed plan, then restores the caller's planner settings.
func planned(ctx context.Context, tx Tx, f func() error) error {
	var was [6]string
	err := tx.query(ctx, `SELECT current_setting('enable_seqscan'), current_setting('enable_hashjoin'),
		current_setting('enable_mergejoin'), current_setting('enable_bitmapscan'), current_setting('enable_sort'), current_setting('jit')`,
		nil, func(rows scanner) error {
			return scanAll(rows, func() error { return rows.Scan(&was[0], &was[1], &was[2], &was[3], &was[4], &was[5]) })
		})
	if err != nil {
		return err
	}
	ignore := func(rows scanner) error { return scanAll(rows, func() error { return nil }) }
	if err := tx.query(ctx, plannerSettings, nil, ignore); err != nil {
		return err
	}
	if err := f(); err != nil {
		return err // rolling back the enclosing savepoint restores the settings
	}
	return tx.query(ctx, `SELECT set_config('enable_seqscan', $1::text, true), set_config('enable_hashjoin', $2::text, true),
		set_config('enable_mergejoin', $3::text, true), set_config('enable_bitmapscan', $4::text, true),
		set_config('enable_sort', $5::text, true), set_config('jit', $6::text, true)`,
		[]any{was[0], was[1], was[2], was[3], was[4], was[5]}, ignore)
}
