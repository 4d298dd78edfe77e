package causes

import (
	"context"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/store/base/cluster"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
)

// This file finds what distinguishes dead letters from completed jobs of their kind. Package dlq documents its types.

// The bounds of a comparison.
const (
	maxKinds   = 50
	maxJobs    = 2_000   // dead letters, and as many completed jobs
	maxBytes   = 2 << 20 // of the args of each
	newestRows = 20_000  // of the history
	nearbyRows = 400     // of the history, on each side of an id
	nearbyIDs  = 15      // beyond this many, they share the rows
)

// deadSQL selects the dead letters $1, using dead_jobs_pkey. No statement here takes a lock.
const deadSQL = `SELECT d.* FROM unnest($1::bigint[]) AS u(id)
	CROSS JOIN LATERAL (SELECT id, queue, kind, args, tags, worker_id, app_version FROM {s}.dead_jobs WHERE id = u.id OFFSET 0) d`

// kindsSQL groups them by kind, largest first. Those of hidden queues have the empty kind.
var kindsSQL = `SELECT CASE WHEN ` + jobsql.Visible("d.queue") + ` THEN kind ELSE '' END, array_agg(id ORDER BY id)
	FROM (` + deadSQL + `) d GROUP BY 1 ORDER BY count(*) DESC, 1`

const historySQL = `SELECT id, finished_at, queue, kind, state = 'completed' AND NOT skipped AND actor IS NULL AS ran FROM {s}.history`

// completedSQL selects up to $5[i] jobs of each kind $3[i] that ran successfully in the queues $4. No index has the kind, so it reads
// ranges of history_id: the newest $6 rows and, if there are more, $7 on each side of the ids $1 and of evenly spaced ones.
var completedSQL = `WITH newest AS MATERIALIZED (` + historySQL + ` ORDER BY id DESC LIMIT $6::integer),
	older AS MATERIALIZED (
		SELECT (SELECT id FROM {s}.history ORDER BY id LIMIT 1) AS low, min(id) AS high FROM newest HAVING count(*) = $6::integer
	), nearby AS (
		SELECT h.* FROM older CROSS JOIN LATERAL (
			SELECT unnest($1::bigint[]) UNION SELECT low + (high - low) / 16 * n FROM generate_series(0, 15) n) a(id)
		CROSS JOIN LATERAL ((` + historySQL + ` WHERE id < a.id ORDER BY id DESC LIMIT $7::integer)
			UNION ALL (` + historySQL + ` WHERE id >= a.id ORDER BY id LIMIT $7::integer)) h
	), found AS (
		SELECT *, row_number() OVER (PARTITION BY kind ORDER BY hash) AS n FROM (
			SELECT DISTINCT array_position($3::text[], kind::text) AS kind, hashint8(id) AS hash, id, finished_at
			FROM (TABLE newest UNION ALL TABLE nearby) h WHERE ran AND kind = ANY ($3::text[])
				AND ($4::text[] IS NULL OR queue = ANY ($4::text[]))
				AND queue <> ALL (ARRAY(SELECT name FROM {s}.queues q WHERE hidden AND NOT (` + jobsql.Visible("q.name") + `)))
			ORDER BY 1, 2) h
	)
	SELECT h.* FROM found f CROSS JOIN LATERAL (
		SELECT id, kind, args, tags, worker_id, app_version FROM {s}.history WHERE id = f.id AND finished_at = f.finished_at LIMIT 1) h
	WHERE f.n <= ($5::integer[])[f.kind]`

// longHistorySQL is true if history_id has more than $1 entries.
const longHistorySQL = `SELECT (SELECT id FROM {s}.history ORDER BY id DESC OFFSET $1::integer LIMIT 1) IS NOT NULL`

// job is a row of jobsSQL.
type job struct {
	Kind    string
	Args    []byte
	Tags    []string
	Worker  string
	Version string
	Of      int // the jobs of its kind in the source
}

// jobsSQL reads jobs of a source until each kind $3[i] has about $2[i] bytes of args. The size of compressed args is a guess,
// because measuring it costs as much as reading them.
func jobsSQL(source string) string {
	return `SELECT kind, args::text, tags, coalesce(worker_id::text, ''), coalesce(app_version, ''), total FROM (
		SELECT *, count(*) OVER (PARTITION BY kind) AS total,
			sum(pg_column_size(args) * CASE WHEN pg_column_compression(args) IS NULL THEN 1 ELSE 16 END)
				OVER (PARTITION BY kind ORDER BY hashint8(id) ROWS BETWEEN UNBOUNDED PRECEDING AND 1 PRECEDING) AS bytes
		FROM (` + source + `) j) j WHERE coalesce(bytes, 0) < ($2::integer[])[array_position($3::text[], kind::text)]`
}

// group is a row of kindsSQL.
type group struct {
	Kind string
	IDs  []int64
}

// readKinds groups dead letters by kind, largest first. It also returns the number of nodes.
func readKinds(ctx context.Context, db *pgdb.DB, ids []int64) (groups []group, nodes int, err error) {
	lists, err := cluster.ReadSpan(ctx, db, func(db *pgdb.DB) ([]group, error) {
		return pgdb.QueryAll(ctx, db, pgdb.TxOptions{}, pgx.RowToStructByPos[group], kindsSQL, ids)
	})
	for _, g := range slices.Concat(lists...) {
		if i := slices.IndexFunc(groups, func(other group) bool { return other.Kind == g.Kind }); i >= 0 {
			groups[i].IDs = append(groups[i].IDs, g.IDs...)
		} else {
			groups = append(groups, g)
		}
	}
	slices.SortStableFunc(groups, func(a, b group) int { return len(b.IDs) - len(a.IDs) })
	return groups, len(lists), err
}

// sides is the jobs that were read from one node.
type sides struct {
	dead, completed []job
	longHistory     bool
}

// isCut reports whether jobs lacks some of a kind, or its source reached a limit.
func isCut(jobs []job, kind string, limit int) bool {
	var read, of int
	for _, j := range jobs {
		if j.Kind == kind {
			read, of = read+1, j.Of
		}
	}
	return read < of || of == limit
}

// Compare compares the matches of f with completed jobs in the given queues, or in all if that is nil. Errors: [jobsql.ErrBadFilter].
func Compare(ctx context.Context, db *pgdb.DB, f deadletter.DeadFilter, queues []string) (out dlqtype.Comparison, err error) {
	out.Kinds = []dlqtype.KindComparison{}
	sample, more, err := deadletter.RandomSample(ctx, db, f, maxJobs)
	if err != nil {
		return out, err
	}
	groups, nodes, err := readKinds(ctx, db, pgdb.Bigints(sample.IDs))
	var kinds []string
	var ids, near []int64
	var sizes []int
	for _, g := range groups {
		switch {
		case g.Kind == "":
			out.Hidden = len(g.IDs)
		case len(kinds) == maxKinds:
			out.MoreKinds++
		default:
			kinds, ids, sizes = append(kinds, g.Kind), append(ids, g.IDs...), append(sizes, len(g.IDs))
			near = append(near, g.IDs[len(g.IDs)/2])
			if len(near) < nearbyIDs {
				near = append(near, g.IDs[0], g.IDs[len(g.IDs)-1])
			}
		}
	}
	var read []sides
	divide := func(budget int) []int { // half evenly, and half by the sizes of the kinds
		return pgdb.Column(sizes, func(n int) int { return max(1, budget/2/len(kinds)+budget/2*n/len(ids)) })
	}
	jobsEach, bytesEach := divide(maxJobs/max(nodes, 1)), divide(maxBytes)
	rowsEach := nearbyRows * 2 * nearbyIDs / (nearbyIDs + max(nearbyIDs, len(near)))
	if err == nil && len(kinds) > 0 {
		read, err = cluster.ReadSpan(ctx, db, func(db *pgdb.DB) (s sides, err error) {
			err = db.Batch(ctx, pgdb.TxOptions{}, pgdb.Step{
				SQL:  db.SQL(jobsSQL(deadSQL + ` WHERE ` + jobsql.Visible("d.queue"))),
				Args: []any{ids, bytesEach, kinds}, Rows: pgdb.ScanRows(&s.dead, pgx.RowToStructByPos[job]),
			}, pgdb.Step{
				SQL: db.SQL(jobsSQL(completedSQL)), Args: []any{near, bytesEach, kinds, queues, jobsEach, newestRows, rowsEach},
				Rows: pgdb.ScanRows(&s.completed, pgx.RowToStructByPos[job]),
			}, pgdb.Step{SQL: db.SQL(longHistorySQL), Args: []any{newestRows}, Rows: pgdb.ScanRow(&s.longHistory)})
			return s, err
		})
	}
	if err != nil {
		return out, fmt.Errorf("compare dead letters: %w", err)
	}
	out.Sampled = more
	var dead, completed []job
	for _, s := range read {
		dead, completed = append(dead, s.dead...), append(completed, s.completed...)
		for i, kind := range kinds {
			out.Sampled = out.Sampled || s.longHistory || isCut(s.dead, kind, -1) || isCut(s.completed, kind, jobsEach[i])
		}
	}
	for _, kind := range kinds {
		d, c := count(dead, kind), count(completed, kind)
		out.Kinds = append(out.Kinds, dlqtype.KindComparison{
			Kind: kind, Dead: d.jobs, Completed: c.jobs, Encrypted: d.jobs - d.known[typeArg], Traits: distinguish(d, c),
		})
	}
	return out, nil
}
