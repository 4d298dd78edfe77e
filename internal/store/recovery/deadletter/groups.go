package deadletter

import (
	"context"
	"fmt"

	sq "github.com/Masterminds/squirrel"
	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
)

// DeadTallies selects partial counts of dead letters by group. The sum of n equals a count of dead_jobs in the same
// snapshot.
const DeadTallies = `(SELECT n, queue, kind, reason, fingerprint FROM {s}.dead_tallies
	UNION ALL SELECT n, queue, kind, reason, fingerprint FROM {s}.dead_changes)`

// MaxDeadGroups is the maximum number of groups that [DeadGroups] returns.
const MaxDeadGroups = 1000

// DeadGroups counts dead letters by queue, kind, reason and fingerprint, largest group first. It returns at most
// MaxDeadGroups and reports whether there are more. The error wraps [jobsql.ErrBadFilter] if the filter is invalid.
//
// The counts are exact. If the filter uses only those four fields, they come from the tallies (one row per group; see
// tallies.go) and the times from each group's ends in dead_jobs_group, however many dead letters there are.
// Any other filter needs a scan: of dead_jobs_tree for a tree, of dead_jobs_queue or dead_jobs_failed for a selective
// queue or time range, and otherwise of the whole table, in parallel if the server allows it. It takes no locks.
func DeadGroups(ctx context.Context, db *pgdb.DB, f DeadFilter) (groups []dlqtype.Group, more bool, err error) {
	err = readDead(ctx, db, &f, false, func() sq.Sqlizer {
		if f.selectsWholeGroups() {
			return f.talliedGroups()
		}
		return f.countGroups()
	}, pgdb.ScanRows(&groups, pgx.RowToStructByName[dlqtype.Group]))
	if err != nil {
		return nil, false, fmt.Errorf("group dead letters: %w", err)
	}
	if len(groups) > MaxDeadGroups {
		return groups[:MaxDeadGroups], true, nil
	}
	return groups, false, nil
}

// selectsWholeGroups reports whether the filter selects whole groups.
func (f *DeadFilter) selectsWholeGroups() bool {
	others := f.withoutGroup()
	others.All = false
	return others.IsZero()
}

// withoutGroup returns the filter without the fields that select whole groups.
func (f DeadFilter) withoutGroup() *DeadFilter {
	f.Queue, f.Kind, f.Reason, f.Fingerprint = "", "", "", ""
	f.Queues, f.Kinds, f.Reasons, f.Fingerprints = nil, nil, nil, nil
	if f.causes != nil && !f.causes.readsErrors() {
		f.Causes, f.causes = nil, nil
	}
	if f.excludedCauses != nil && !f.excludedCauses.readsErrors() {
		f.ExcludeCauses, f.excludedCauses = nil, nil
	}
	return &f
}

const (
	groupColumns = "queue, kind, reason, fingerprint"
	largestFirst = "count DESC, queue, kind, reason, fingerprint"
	// selectionOrder is the order for picking the largest groups. Most ties are broken by comparing only fingerprints.
	selectionOrder = "count DESC, fingerprint, queue, kind, reason"
)

// tallies selects the matching rows of the tallies, and the sums of their changes.
func (f *DeadFilter) tallies() (folded, changes sq.SelectBuilder) {
	folded = sq.Select("n", groupColumns).From("{s}.dead_tallies")
	changes = sq.Select("sum(n)::bigint AS n", groupColumns).From("{s}.dead_changes").GroupBy(groupColumns)
	for _, field := range []struct{ column, value string }{
		{"queue", f.Queue}, {"kind", f.Kind}, {"reason", string(f.Reason)}, {"fingerprint", f.Fingerprint},
	} {
		if field.value != "" {
			folded, changes = folded.Where(sq.Eq{field.column: field.value}), changes.Where(sq.Eq{field.column: field.value})
		}
	}
	for _, list := range f.groupLists("") {
		folded, changes = folded.Where(list), changes.Where(list)
	}
	return folded, changes
}

// groups selects the matching groups, with their sizes as count. The tallies already have one row per group, so only
// the few changes are aggregated.
func (f *DeadFilter) groups() sq.SelectBuilder {
	folded, changes := f.tallies()
	const n = "coalesce(t.n, 0) + coalesce(c.n, 0)"
	return sq.Select(groupColumns, n+" AS count").FromSelect(folded, "t").
		JoinClause(sq.ConcatExpr("FULL JOIN (", changes, ") c USING ("+groupColumns+")")).
		Where(n + " > 0")
}

// talliedGroups reads all tallies, then the first and last dead letter of each of the largest groups.
func (f *DeadFilter) talliedGroups() sq.SelectBuilder {
	largest := f.groups().OrderBy(selectionOrder).Limit(MaxDeadGroups + 1)
	return sq.Select(
		"g.queue, g.kind, g.reason, g.fingerprint, g.count", "a.failed_at AS first, z.failed_at AS last",
		pgdb.Nanos("now() - a.failed_at")+" AS first_age", pgdb.Nanos("now() - z.failed_at")+" AS last_age",
		"z.id AS sample, coalesce("+jobsql.RedactText("z.error", "g.queue")+", '') AS error").
		PlaceholderFormat(sq.Dollar).
		PrefixExpr(sq.ConcatExpr("WITH g AS MATERIALIZED (", largest, ")")).
		From("g").
		JoinClause("CROSS JOIN LATERAL " + groupEnd + groupOfD + ", d.failed_at, d.id LIMIT 1) a").
		JoinClause("CROSS JOIN LATERAL " + groupEnd + groupBackward + " LIMIT 1) z").
		OrderBy(largestFirst)
}

// countGroups counts groups by scanning the matches, and reads the samples using dead_jobs_pkey.
func (f *DeadFilter) countGroups() sq.SelectBuilder {
	q := f.selectFrom("d.queue, d.kind, d.reason, d.fingerprint, count(*) AS count", "min(d.failed_at) AS first, max(d.failed_at) AS last",
		"max(d.id) AS sample")
	q = f.withQueueAndTimes(q).GroupBy("d.queue, d.kind, d.reason, d.fingerprint").
		OrderBy("count(*) DESC, d.queue, d.kind, d.reason, d.fingerprint").Limit(MaxDeadGroups + 1)
	return sq.Select("g.*", pgdb.Nanos("now() - g.first")+" AS first_age", pgdb.Nanos("now() - g.last")+" AS last_age",
		"coalesce("+jobsql.RedactText("s.error", "g.queue")+", '') AS error").
		PlaceholderFormat(sq.Dollar).
		PrefixExpr(sq.ConcatExpr("WITH g AS MATERIALIZED (", q.PlaceholderFormat(sq.Question), ")")).
		From("g").JoinClause("CROSS JOIN LATERAL (SELECT * FROM {s}.dead_jobs s WHERE s.id = g.sample OFFSET 0) s").
		OrderBy(largestFirst)
}

// CountDead counts the dead letters that match f. If f uses only queue, kind, reason and fingerprint, the count comes
// from the tallies, as in [DeadGroups]; otherwise every match is read. It takes no locks.
func CountDead(ctx context.Context, db *pgdb.DB, f DeadFilter) (n int64, err error) {
	if err := readDead(ctx, db, &f, false, f.count, pgdb.ScanValue(&n)); err != nil {
		return 0, fmt.Errorf("count dead letters: %w", err)
	}
	return n, nil
}

// count builds the statement that counts the filter's matches.
func (f *DeadFilter) count() sq.Sqlizer {
	if f.selectsWholeGroups() {
		return f.countInGroups()
	}
	return f.withQueueAndTimes(f.selectFrom("count(*)"))
}

// countInGroups builds the statement that counts the dead letters of the groups that may have matches.
func (f *DeadFilter) countInGroups() sq.Sqlizer {
	return sq.Select().Column(f.sumOfTallies()).PlaceholderFormat(sq.Dollar)
}

// sumOfTallies is the expression for countInGroups.
func (f *DeadFilter) sumOfTallies() sq.Sqlizer {
	folded, changes := f.tallies()
	return sq.ConcatExpr("(SELECT coalesce(sum(n), 0)::bigint FROM (", folded, " UNION ALL ", changes, ") u)")
}
