package store

import (
	"context"
	"regexp"
	"strings"
)

// fixedPlan (docs/internals/sql.md, The fixed plan) restricts the planner to nested loops that are driven by the batch
// and reach tables through an index. A queue table's statistics are always stale, since it was either empty or full
// when analyzed, and a prepared statement keeps the resulting plan. A batch of a thousand could otherwise get a hash
// join or a scan of the wrong index, at a hundred times the cost. The settings are local to the transaction, so they
// work behind a transaction pooler. JIT is off because the cost penalty for disabled plans would trigger it.
const fixedPlan = plannerSettings + `, ` + keepalives

// pinned begins every plan (docs/database-settings.md). It fixes the text forms of values, which pgx uses in its exec and
// simple modes and database/sql always, and calendar arithmetic. It also turns on the kinds of plan that statements rely on.
const pinned = `SELECT set_config('datestyle', 'ISO, MDY', true), set_config('timezone', 'UTC', true),
	set_config('extra_float_digits', '1', true), set_config('array_nulls', 'on', true), set_config('jit', 'off', true),
	set_config('enable_indexscan', 'on', true), set_config('enable_indexonlyscan', 'on', true), set_config('enable_tidscan', 'on', true),
	set_config('enable_nestloop', 'on', true), set_config('enable_material', 'on', true), set_config('enable_memoize', 'on', true),
	set_config('enable_hashagg', 'on', true), set_config('enable_incremental_sort', 'on', true),
	set_config('enable_partition_pruning', 'on', true)`

// defaultCosts restores PostgreSQL's defaults, with which the choice between indexes and the order of joins are tested.
const defaultCosts = `set_config('seq_page_cost', '1', true), set_config('random_page_cost', '4', true),
	set_config('cpu_tuple_cost', '0.01', true), set_config('cpu_index_tuple_cost', '0.005', true), set_config('cpu_operator_cost', '0.0025', true),
	set_config('join_collapse_limit', '8', true), set_config('from_collapse_limit', '8', true)`

// plannerSettings is the part of fixedPlan that is also used in a caller's transaction.
const plannerSettings = pinned + `, set_config('enable_seqscan', 'off', true), set_config('enable_hashjoin', 'off', true),
	set_config('enable_mergejoin', 'off', true), set_config('enable_bitmapscan', 'off', true), set_config('enable_sort', 'off', true),
	set_config('max_parallel_workers_per_gather', '0', true), ` + defaultCosts

// allJoins allows the plans that fixedPlan rules out, except for sequential scans.
const allJoins = `set_config('enable_hashjoin', 'on', true), set_config('enable_mergejoin', 'on', true),
	set_config('enable_bitmapscan', 'on', true), set_config('enable_sort', 'on', true)`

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
const byIndex = pinned + `, set_config('enable_seqscan', 'off', true), ` + allJoins + `, ` + defaultCosts + `, ` + keepalives

// claimPlan is keptPlan, and lets the commit return before its WAL is on disk.
const claimPlan = keptPlan + `, set_config('synchronous_commit', 'off', true)`

// freePlan leaves the planner unrestricted, for transactions that read whole tables.
const freePlan = pinned + `, set_config('enable_seqscan', 'on', true), ` + allJoins + `, ` + keepalives

// currentSettingsSQL returns the current values of plannerSettings as a JSON object.
var currentSettingsSQL = regexp.MustCompile(`set_config\(('\w+'), '[^']*', true\)`).ReplaceAllString(
	`SELECT json_build_object(`+strings.TrimPrefix(plannerSettings, `SELECT `)+`)::text`, `$1, current_setting($1)`)

// planned runs f in the caller's transaction under the fixed plan, then restores the caller's settings.
func planned(ctx context.Context, tx Tx, f func() error) error {
	var was string
	err := tx.query(ctx, currentSettingsSQL, nil, func(rows scanner) error {
		return scanAll(rows, func() error { return rows.Scan(&was) })
	})
	if err != nil {
		return err
	}
	if err := tx.query(ctx, plannerSettings, nil, drain); err != nil {
		return err
	}
	if err := f(); err != nil {
		return err // rolling back the enclosing savepoint restores the settings
	}
	return tx.query(ctx, `SELECT set_config(key, value, true) FROM json_each_text($1::text::json)`, []any{was}, drain)
}
