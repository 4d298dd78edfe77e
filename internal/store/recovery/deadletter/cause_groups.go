package deadletter

import (
	"context"
	"time"

	sq "github.com/Masterminds/squirrel"
	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// The groups that are read to find causes. Fingerprints are hashes, so the lowest are a random sample.
const (
	largestGroups = 4_000
	randomGroups  = 1_000
)

// sampledGroup is a group with one of its dead letters.
type sampledGroup struct {
	Queue, Kind string
	Reason      tree.Reason
	Fingerprint string
	Count       int64
	Random      bool  // not among the largest: it stands for the groups that were not read
	Total       int64 // dead letters in all groups that match, read or not
	First, Last time.Time
	Sample      tree.ID
	Root        int64  // of Sample
	Error       string // of Sample, redacted
	Kept        int64  // 1 if Sample is kept

	byPattern *errorClass // remembered by classOf
}

// sampleGroups selects the largest matching groups and a random sample of the others. If the filter selects whole
// groups, it reads the tallies and the newest member in dead_jobs_group, and First is that member's time. Otherwise it
// scans the matches, and reads the member using dead_jobs_pkey. It takes no locks.
func (f *DeadFilter) sampleGroups() sq.Sqlizer {
	matches, total, times := f.candidateGroups(), f.sumOfTallies(), "z.failed_at, z.failed_at"
	member := `(SELECT * FROM {s}.dead_jobs d WHERE ` + oneGroup + ` ORDER BY ` + groupBackward + ` LIMIT 1)`
	if !f.selectsWholeGroups() {
		matches = f.withQueueAndTimes(f.selectFrom(groupOfD, "count(*) AS count", "min(d.failed_at) AS first, max(d.failed_at) AS last",
			"max(d.id) AS sample")).GroupBy(groupOfD).PlaceholderFormat(sq.Question)
		total = sq.Expr("(SELECT sum(count)::bigint FROM m)")
		times, member = "g.first, g.last", `(SELECT * FROM {s}.dead_jobs d WHERE d.id = g.sample OFFSET 0)`
	}
	return sq.Select("g.queue, g.kind, g.reason, g.fingerprint, g.count, g.random").Column(total).Columns(times,
		"z.id, z.root_id, coalesce("+jobsql.RedactText("z.error", "g.queue")+", ''), z.kept::integer").
		PlaceholderFormat(sq.Dollar).
		PrefixExpr(sq.ConcatExpr("WITH m AS MATERIALIZED (", matches, "),")).
		Prefix(`g AS MATERIALIZED (SELECT DISTINCT ON (fingerprint, queue, kind, reason) * FROM (
			(SELECT *, false AS random FROM m ORDER BY count DESC, fingerprint DESC, queue, kind, reason LIMIT ?)
			UNION ALL (SELECT *, true FROM m ORDER BY fingerprint, queue, kind, reason LIMIT ?)
		) u ORDER BY fingerprint, queue, kind, reason, random)`, largestGroups, randomGroups).
		From("g").JoinClause("CROSS JOIN LATERAL " + member + " z").OrderBy(groupOfG)
}

// candidateGroups is like groups, but leaves out most of those that sampleGroups cannot choose, so that they are neither
// joined nor stored. Each changed group may drop out of the largest or the lowest, so one more is taken for it.
func (f *DeadFilter) candidateGroups() sq.Sqlizer {
	folded, changes := f.tallies()
	const limit = "LIMIT ?::bigint + (SELECT count(*) FROM changed)"
	return sq.ConcatExpr(`WITH changed AS MATERIALIZED (SELECT `+groupColumns+`, (c.n + coalesce((SELECT t.n FROM {s}.dead_tallies t
			WHERE (t.queue, t.kind, t.reason, t.fingerprint) = (c.queue, c.kind, c.reason, c.fingerprint)), 0)) AS n FROM (`, changes, `) c)
		SELECT `+groupColumns+`, coalesce(c.n, t.n) AS count FROM ((`,
		folded.OrderBy("n DESC, fingerprint DESC, queue, kind, reason").Suffix(limit, largestGroups), ") UNION (",
		folded.OrderBy("fingerprint, queue, kind, reason").Suffix(limit, randomGroups),
		`)) t FULL JOIN changed c USING (`+groupColumns+`) WHERE coalesce(c.n, t.n) > 0`)
}

// queryRows runs a built query in a transaction of [pgdb.DB.Read], and scans its columns by position.
func queryRows[T any](ctx context.Context, db *pgdb.DB, tx pgx.Tx, q sq.Sqlizer) ([]T, error) {
	text, args, err := q.ToSql()
	if err != nil {
		return nil, err
	}
	rows, err := tx.Query(ctx, db.SQL(text), args...)
	if err != nil {
		return nil, err
	}
	return pgx.CollectRows(rows, pgx.RowToStructByPos[T])
}

// unread returns the number of dead letters in the groups that sampleGroups left out.
func unread(groups []sampledGroup) (n int64) {
	if len(groups) > 0 {
		n = groups[0].Total
	}
	for _, g := range groups {
		n -= g.Count
	}
	return n
}
