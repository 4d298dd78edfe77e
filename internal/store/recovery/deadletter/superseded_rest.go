package deadletter

import (
	"cmp"
	"context"
	"slices"
	"time"

	sq "github.com/Masterminds/squirrel"
	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/cluster"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/base/where"
)

// A refusal suggests repeating the retry with one more option. By then, all dead letters that have the field of SupersededBy may have
// been restored or skipped. Those jobs still show that the field is not misspelled.

// maxRecentRetries bounds the entries of the audit log whose trees are searched for such a job.
const maxRecentRetries = 1_000

// continuesRetry reports whether o has an option that overcomes a refusal, and a recently retried or skipped job has its field.
func continuesRetry(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, o RestoreOptions, queues []string) (found bool, err error) {
	if !slices.Contains([]bool{o.Reopen, o.Detach, o.Again, o.AllowUndone, len(o.Allow) > 0}, true) {
		return false, nil
	}
	search := func(node *pgdb.DB, tx pgdb.Tx) (err error) {
		for _, table := range []where.Table{where.Jobs, where.History, where.DeadJobs} {
			if err == nil && !found {
				query := selectRetriedWith(knownField(o.SupersededBy), table, o.compared.missingSince, queues)
				err = queryBuilt(ctx, node, tx, query, pgdb.ScanEach([]any{&found}, func() {}))
			}
		}
		return err
	}
	if tx != nil { // the caller may hold the pool's only connection
		err = search(db, tx)
		return found, err
	}
	err = eachNode(ctx, cmp.Or(cluster.Coordinator(db), db), func(node *pgdb.DB) error {
		return node.Read(ctx, func(tx pgx.Tx) error { return search(node, pgdb.PgxTx(tx)) })
	})
	return found, err
}

// selectRetriedWith selects true if such a job is in the table. It uses audit_at and the indexes of ids and trees, without locks.
func selectRetriedWith(field where.Field, table where.Table, since time.Time, queues []string) sq.Sqlizer {
	recent := sq.Select("coalesce(root_id, shared::bigint) AS root_id", "coalesce(job_id, shared::bigint) AS job_id").From("{s}.audit").
		LeftJoin("LATERAL json_array_elements_text(detail -> 'ids') AS shared ON true").
		Where("at >= ? AND action IN ('restore', 'skip_superseded')", since).OrderBy("at DESC").Limit(maxRecentRetries)
	trees := sq.Select("root_id", "array_agg(job_id) AS entries").FromSelect(recent, "a").GroupBy("root_id")
	from := "SELECT * FROM {s}." + string(table)
	values := valueColumns(sq.Select(), field, table).FromSelect(trees, "t").
		JoinClause("CROSS JOIN LATERAL (" + from + " WHERE id = ANY (t.entries) UNION ALL " +
			from + " WHERE root_id = t.root_id AND parent_id IS NOT NULL AND restores > 0 OFFSET 0) r")
	if queues != nil {
		values = values.Where("r.queue = ANY (?::text[])", queues)
	}
	return sq.Select("true").FromSelect(values, "v (id, kind, is_parent, value, unreadable)").
		Where("value <> '' AND NOT unreadable").Limit(1).PlaceholderFormat(sq.Dollar)
}
