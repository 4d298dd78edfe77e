package retention

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/stats"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/tree"
)

// storageTimeout limits each statement of [ReadStorage], which may wait for a locked table.
const storageTimeout = 10 * time.Second

// Usage is the space that one kind of data takes, and what bounds it.
type Usage struct {
	Backlog

	Name   string
	Bound  string   // how long it stays, in words
	Tables []string // the first holds the rows that are counted
	Bytes  int64    // of all the tables, with their indexes and free space
	Rows   int64    // the server's estimate
}

type tableSize struct {
	Name        string
	Bytes, Rows int64
}

// sizesSQL lists the tables of the schema $1 from the catalog, and reads none of their rows. All partitions count as the history,
// even one that a purge has detached. A crash or failover resets the counts of live rows until a table is analyzed again.
const sizesSQL = `SELECT regexp_replace(relname::text, '^history_(\d+|default)$', 'history'),
		coalesce(sum(pg_total_relation_size(oid)), 0)::bigint,
		sum(CASE WHEN pg_stat_get_analyze_count(oid) + pg_stat_get_autoanalyze_count(oid) > 0 THEN pg_stat_get_live_tuples(oid)
			ELSE greatest(pg_stat_get_live_tuples(oid), reltuples::bigint) END)::bigint
	FROM pg_class WHERE relnamespace = $1::text::regnamespace AND relkind = 'r' GROUP BY 1 ORDER BY 1`

type queuePeriod struct {
	Queue string
	Keep  time.Duration
}

// readQueuePeriods returns a step that lists the queues q for which an interval is not NULL, longest first. It scans queues.
func readQueuePeriods(db *pgdb.DB, keep string, into *[]queuePeriod) pgdb.Step {
	return pgdb.Step{
		SQL:  db.SQL(`SELECT name, ` + pgdb.Nanos(keep) + ` FROM {s}.queues q WHERE ` + keep + ` IS NOT NULL ORDER BY 2 DESC, 1`),
		Rows: pgdb.ScanRows(into, pgx.RowToStructByPos[queuePeriod]),
	}
}

// ReadStorage divides the schema's tables by the kind of data that they hold. It locks no rows.
func ReadStorage(ctx context.Context, db *pgdb.DB) ([]Usage, error) {
	var sizes []tableSize
	var history, dead []queuePeriod
	err := db.Batch(ctx, pgdb.AdHoc(), pgdb.CancelAfter(storageTimeout),
		pgdb.Step{SQL: sizesSQL, Args: []any{db.QuotedSchema()}, Rows: pgdb.ScanRows(&sizes, pgx.RowToStructByPos[tableSize])},
		readQueuePeriods(db, "history_retention", &history), readQueuePeriods(db, deadletter.DeadRetention, &dead))
	if err != nil {
		return nil, fmt.Errorf("read the sizes of the tables: %w", err)
	}
	periods, err := ReadPeriods(ctx, db)
	if err != nil {
		return nil, err
	}
	backlogs, err := ReadBacklogs(ctx, db, storageTimeout)
	if err != nil {
		return nil, err
	}
	all := kindsOfData(periods, history, dead)
	for i := range all {
		if b := backlogs[all[i].Name]; b != nil {
			all[i].Backlog = *b
		}
	}
	other := Usage{Name: "bookkeeping", Bound: "as long as its worker, schedule, limit or job"}
	for _, table := range sizes {
		i := slices.IndexFunc(all, func(u Usage) bool { return slices.Contains(u.Tables, table.Name) })
		if i < 0 {
			other.Tables, other.Bytes, other.Rows = append(other.Tables, table.Name), other.Bytes+table.Bytes, other.Rows+table.Rows
			continue
		}
		all[i].Bytes += table.Bytes
		if all[i].Tables[0] == table.Name {
			all[i].Rows = max(table.Rows, all[i].expired()) // the estimate lags
		}
	}
	return append(all, other), nil
}

func kindsOfData(periods map[Records]Period, history, dead []queuePeriod) []Usage {
	data := func(name, bound, tables string) Usage {
		return Usage{Name: name, Bound: bound, Tables: strings.Fields(tables)}
	}
	records := func(of Records, since, tables string) Usage {
		p := periods[of]
		bound := "forever"
		if p.Effective() > 0 {
			bound = human.Duration(p.Effective()) + since
			if p.Note != "" {
				bound += `, if a Go program or "coppice work" runs the reaper`
			}
		}
		return data(of.dataName(), bound, tables)
	}
	return []Usage{
		data("jobs", "until they end", "jobs results"),
		data(historyData, byQueue(human.Duration(tree.DefaultHistoryRetention), history), "history history_parts"),
		data(deadData, byQueue("forever", dead), "dead_jobs dead_tallies dead_changes archive_batches selected_trees keeps"),
		data("imported", "forever", "imported_records"),
		records(Dismissed, "", "dismissed_jobs dismissed_results"),
		records(Errors, "", "job_errors"),
		data(logData, "as long as the job", "job_logs expected_logs"),
		records(Audit, "", "audit bulks bulk_children bulk_deaths bulk_finalizers bulk_holds bulk_outcomes bulk_parts bulk_superseded "+
			"bulk_trees job_bulks job_bulk_entries rerun_bulks rerun_outcomes"),
		records(Idle, " after last use", "queues"),
		records(Tokens, " after they expire or are revoked", "api_tokens"),
		records(LocalRuns, "", ""), // their jobs are counted with all others
		records(SchedulePeriods, "", "periods period_runs period_steps period_changes need_steps need_edges need_repeats need_checks"),
		data("statistics", human.Duration(stats.HourRetention), "queue_stats"),
		data("passes", "the last "+human.Count(MaxPasses)+" of each type", "passes"),
	}
}

// byQueue describes a retention that queues can override, as in "7d (mail: 30d)".
func byQueue(standard string, own []queuePeriod) string {
	const named = 2
	if len(own) == 0 {
		return standard
	}
	parts := pgdb.Column(own[:min(len(own), named)], func(q queuePeriod) string {
		if q.Keep == 0 {
			return q.Queue + ": none"
		}
		return q.Queue + ": " + human.Duration(q.Keep)
	})
	if len(own) > named {
		parts = append(parts, human.Plural(len(own)-named, "more queue"))
	}
	return standard + " (" + strings.Join(parts, ", ") + ")"
}
