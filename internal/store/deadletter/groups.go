package deadletter

import (
	"context"
	"fmt"
	"time"

	sq "github.com/Masterminds/squirrel"
	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/jobsql"
	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// MaxDeadGroups is the most groups that [DeadGroups] returns.
const MaxDeadGroups = 1000

// DeadGroup summarizes the dead letters with the same queue, kind, reason and fingerprint.
type DeadGroup struct {
	Queue       string        `db:"queue"`
	Kind        string        `db:"kind"`
	Reason      tree.Reason   `db:"reason"`
	Fingerprint string        `db:"fingerprint"` // tree.Fingerprint of their errors
	Count       int64         `db:"count"`
	First       time.Time     `db:"first"`     // when the first of them died
	Last        time.Time     `db:"last"`      // and the last
	FirstAge    time.Duration `db:"first_age"` // since First
	LastAge     time.Duration `db:"last_age"`  // since Last
	Sample      tree.ID       `db:"sample"`    // an arbitrary member
	Error       string        `db:"error"`     // of Sample, at most tree.MaxErrorBytes; "": none was given
}

// DeadGroups counts dead letters by queue, kind, reason and fingerprint, largest group first. It returns at most
// MaxDeadGroups and reports whether there are more. The error wraps [jobsql.ErrBadFilter] if the filter is invalid.
//
// The counts are exact. If the filter uses only those four fields, they come from the tallies (one row per group; see
// [FoldTallies]) and the times from each group's ends in dead_jobs_group, however many dead letters there are.
// Any other filter needs a scan: of dead_jobs_tree for a tree, of dead_jobs_queue or dead_jobs_failed for a selective
// queue or time range, and otherwise of the whole table, in parallel if the server allows it. It takes no locks.
func DeadGroups(ctx context.Context, db *pgdb.DB, f DeadFilter) (groups []DeadGroup, more bool, err error) {
	groups, err = deadGroups(ctx, db, f)
	if err != nil {
		return nil, false, fmt.Errorf("group dead letters: %w", err)
	}
	if len(groups) > MaxDeadGroups {
		return groups[:MaxDeadGroups], true, nil
	}
	return groups, false, nil
}

func deadGroups(ctx context.Context, db *pgdb.DB, f DeadFilter) (groups []DeadGroup, err error) {
	err = readDead(ctx, db, &f, false, func() (string, []any, error) {
		if f.ofGroups() {
			return f.talliedGroups().ToSql()
		}
		return f.countGroups().ToSql()
	}, func(rows pgx.Rows) (err error) {
		groups, err = pgx.CollectRows(rows, pgx.RowToStructByName[DeadGroup])
		return err
	})
	return groups, err
}

// ofGroups reports whether the filter selects whole groups.
func (f *DeadFilter) ofGroups() bool {
	rest := *f
	rest.Queue, rest.Kind, rest.Reason, rest.Fingerprint, rest.All = "", "", "", "", false
	rest.Queues, rest.Kinds, rest.Reasons, rest.Fingerprints = nil, nil, nil, nil
	return rest.IsZero()
}

const (
	groupColumns = "queue, kind, reason, fingerprint"
	largestFirst = "count DESC, queue, kind, reason, fingerprint"
	// toCutOff is the order for picking the largest groups. Most ties are broken by comparing only fingerprints.
	toCutOff = "count DESC, fingerprint, queue, kind, reason"
)

// groups selects the matching groups, with their sizes as count. The tallies already have one row per group, so only
// the few changes are aggregated.
func (f *DeadFilter) groups() sq.SelectBuilder {
	folded := sq.Select("n", groupColumns).From("{s}.dead_tallies")
	since := sq.Select("sum(n)::bigint AS n", groupColumns).From("{s}.dead_changes").GroupBy(groupColumns)
	for _, is := range []struct{ column, value string }{
		{"queue", f.Queue}, {"kind", f.Kind}, {"reason", string(f.Reason)}, {"fingerprint", f.Fingerprint},
	} {
		if is.value != "" {
			folded, since = folded.Where(sq.Eq{is.column: is.value}), since.Where(sq.Eq{is.column: is.value})
		}
	}
	for _, list := range f.groupLists("") {
		folded, since = folded.Where(list), since.Where(list)
	}
	const n = "coalesce(t.n, 0) + coalesce(c.n, 0)"
	return sq.Select(groupColumns, n+" AS count").FromSelect(folded, "t").
		JoinClause(sq.ConcatExpr("FULL JOIN (", since, ") c USING ("+groupColumns+")")).
		Where(n + " > 0")
}

// talliedGroups reads all tallies, then the first and last dead letter of each of the largest groups.
func (f *DeadFilter) talliedGroups() sq.SelectBuilder {
	largest := f.groups().OrderBy(toCutOff).Limit(MaxDeadGroups + 1)
	return sq.Select(
		"g.queue, g.kind, g.reason, g.fingerprint, g.count", "a.failed_at AS first, z.failed_at AS last",
		pgdb.Nanos("now() - a.failed_at")+" AS first_age", pgdb.Nanos("now() - z.failed_at")+" AS last_age",
		"z.id AS sample, coalesce("+jobsql.RedactText("z.error", "g.queue")+", '') AS error").
		PlaceholderFormat(sq.Dollar).
		PrefixExpr(sq.ConcatExpr("WITH g AS MATERIALIZED (", largest, ")")).
		From("g").
		JoinClause("CROSS JOIN LATERAL " + endOf + groupOfD + ", d.failed_at, d.id LIMIT 1) a").
		JoinClause("CROSS JOIN LATERAL " + endOf +
			"d.fingerprint DESC, d.queue DESC, d.kind DESC, d.reason DESC, d.failed_at DESC, d.id DESC LIMIT 1) z").
		OrderBy(largestFirst)
}

// countGroups counts groups by scanning the matches, and reads the samples using dead_jobs_pkey.
func (f *DeadFilter) countGroups() sq.SelectBuilder {
	q := f.deadFrom("d.queue, d.kind, d.reason, d.fingerprint, count(*) AS count", "min(d.failed_at) AS first, max(d.failed_at) AS last",
		"max(d.id) AS sample")
	q = f.placed(q).GroupBy("d.queue, d.kind, d.reason, d.fingerprint").
		OrderBy("count(*) DESC, d.queue, d.kind, d.reason, d.fingerprint").Limit(MaxDeadGroups + 1)
	return sq.Select("g.*", pgdb.Nanos("now() - g.first")+" AS first_age", pgdb.Nanos("now() - g.last")+" AS last_age",
		"coalesce("+jobsql.RedactText("s.error", "g.queue")+", '') AS error").
		PlaceholderFormat(sq.Dollar).
		PrefixExpr(sq.ConcatExpr("WITH g AS MATERIALIZED (", q.PlaceholderFormat(sq.Question), ")")).
		From("g").JoinClause("CROSS JOIN LATERAL (SELECT * FROM {s}.dead_jobs s WHERE s.id = g.sample OFFSET 0) s").
		OrderBy(largestFirst)
}

// placed adds the filter's queue and times, for queries that need no order. It avoids the row comparisons of ordered
// scans, each of which the planner would estimate to match half the table.
func (f *DeadFilter) placed(q sq.SelectBuilder) sq.SelectBuilder {
	if f.Queue != "" {
		q = q.Where(sq.Eq{"d.queue": f.Queue})
	}
	if !f.FailedAfter.IsZero() {
		q = q.Where(sq.GtOrEq{"d.failed_at": f.FailedAfter})
	}
	if !f.FailedBefore.IsZero() {
		q = q.Where(sq.Lt{"d.failed_at": f.FailedBefore})
	}
	return q
}

// CountDead counts the dead letters that match f. If f uses only queue, kind, reason and fingerprint, the count comes
// from the tallies, as in [DeadGroups]; otherwise every match is read. It takes no locks.
func CountDead(ctx context.Context, db *pgdb.DB, f DeadFilter) (int64, error) {
	return countDead(ctx, db, &f, f.count)
}

// PlanUnkeep is [PlanDelete] for the matches that are kept past their queue's retention, and so would be purged
// once no longer kept. It also uses queues_pkey.
func PlanUnkeep(ctx context.Context, db *pgdb.DB, f DeadFilter) (DeletePlan, error) {
	f.overdue = true
	return PlanDelete(ctx, db, f)
}

func countDead(ctx context.Context, db *pgdb.DB, f *DeadFilter, query func() (string, []any, error)) (n int64, err error) {
	err = readDead(ctx, db, f, false, query, func(rows pgx.Rows) (err error) {
		n, err = pgx.CollectExactlyOneRow(rows, pgx.RowTo[int64])
		return err
	})
	if err != nil {
		return 0, fmt.Errorf("count dead letters: %w", err)
	}
	return n, nil
}

// count builds the statement that counts the filter's matches.
func (f *DeadFilter) count() (string, []any, error) {
	if f.ofGroups() {
		return sq.Select("coalesce(sum(count), 0)::bigint").PlaceholderFormat(sq.Dollar).FromSelect(f.groups(), "g").ToSql()
	}
	return f.placed(f.deadFrom("count(*)")).ToSql()
}
