package impact

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/validate"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// Bounds of a [Subject].
const (
	MaxCount   = 100 // of an origin's live jobs, and of its dead ones
	MaxOrigins = 100
)

// Subject is how a subject is affected by its jobs. Package store documents the fields.
type Subject struct {
	Impact  tree.Impact
	Origins []storetype.OriginImpact
}

// subjectSQL reads a subject's jobs by origin, using jobs_subject and dead_jobs_subject. It skips from one origin to the
// next, so a subject with a million jobs costs little more than one with a hundred. Being one statement, it cannot miss a
// job that dies or is restored. It takes no locks.
var subjectSQL = sync.OnceValue(func() string {
	origin := jobsql.Origin("meta")
	jobs := func(table string) string {
		return ` FROM {s}.` + table + ` WHERE ` + jobsql.HasSubject("meta") + ` AND ` + jobsql.Subject("meta") + ` = $1::text`
	}
	next := func(table, condition string) string {
		return `(SELECT ` + origin + jobs(table) + condition + ` ORDER BY 1 LIMIT 1)`
	}
	first := func(condition string) string {
		return `least(` + next("jobs", condition) + `, ` + next("dead_jobs", condition) + `)`
	}
	count := func(table string) string {
		return `(SELECT count(*) AS n, min(id) AS id FROM (SELECT id` + jobs(table) + ` AND ` + origin + ` = o.name LIMIT $2::integer) j)`
	}
	return `WITH RECURSIVE o(name) AS (
		SELECT ` + first("") + `
		UNION ALL SELECT ` + first(` AND `+origin+` > o.name`) + ` FROM o WHERE o.name IS NOT NULL
	)
	SELECT o.name, ` + jobsql.ImpactOfOrigin("o.name") + `, live.n, dead.n, coalesce(dead.id, live.id)
	FROM o CROSS JOIN LATERAL ` + count("jobs") + ` live CROSS JOIN LATERAL ` + count("dead_jobs") + ` dead
	WHERE o.name IS NOT NULL`
})

// OfSubject returns the worst impact of a subject's live and dead jobs, and those jobs by origin.
func OfSubject(ctx context.Context, db *pgdb.DB, subject string) (Subject, error) {
	if err := validate.Key(subject); err != nil {
		return Subject{}, fmt.Errorf("coppice: subject %w", err)
	}
	origins, err := pgdb.QueryAll(ctx, db, pgdb.TxOptions{Plan: pgdb.CachedPlan}, pgx.RowToStructByPos[storetype.OriginImpact], subjectSQL(), subject, MaxCount)
	if err != nil {
		return Subject{}, fmt.Errorf("read the impact on subject %q: %w", subject, db.ExplainMissing(err))
	}
	if len(origins) == 0 {
		return Subject{Impact: tree.ImpactNone}, nil
	}
	slices.SortFunc(origins, func(a, b storetype.OriginImpact) int {
		return cmp.Or(b.Impact.Compare(a.Impact), cmp.Compare(a.Origin, b.Origin))
	})
	return Subject{Impact: origins[0].Impact, Origins: origins[:min(len(origins), MaxOrigins)]}, nil
}
