package enqueue

import (
	"context"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
)

// Page says that a fan-out is a page of a paged job. Its cursor is the checkpoint in the request's [Progress].
type Page struct{ Last bool }

// The ratio of a paged job applies to each page. Like [ExcludeProducer], each page therefore stores the ratio of all children that allows as
// many deaths, so that a settle needs no rule for pages. Suppose that the job tolerates 1%, and that 30 of 99,000 children are dead. A page of
// 1,000 may add 10, so the stored ratio is 40 in 100,000. With 1% of all, the job would go on after a page that has died almost whole.

// recordPagesSQL updates the locked jobs $1, which have just got $2 children each. It uses jobs_pkey.
var recordPagesSQL = `UPDATE {s}.jobs p SET more_pages = b.more, page_ratio = ` + declaredRatio + `,
	tolerate_ratio = CASE WHEN ` + declaredRatio + ` = 0 THEN 0
		ELSE greatest(p.dead + ` + toleratedOf(`b.children`, declaredRatio) + `, 0.5) / greatest(` + jobsql.ChildCount + `, 1) END
FROM unnest($1::bigint[], $2::integer[], $3::boolean[]) AS b(id, children, more) WHERE p.id = ANY (ARRAY[b.id])`

const declaredRatio = `coalesce(p.page_ratio, p.tolerate_ratio)`

// recordPages queues the statement for those of the suspended parents whose fan-out is a page.
func recordPages(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, parents []*parentJob) error {
	paged := pgdb.Without(parents, func(p *parentJob) bool { return p.page == nil })
	if len(paged) == 0 {
		return nil
	}
	return pgdb.ExecSteps(ctx, tx, []pgdb.Step{{SQL: db.SQL(recordPagesSQL), Args: []any{
		pgdb.Column(paged, func(p *parentJob) int64 { return p.link.parent }),
		pgdb.Column(paged, func(p *parentJob) int32 { return int32(p.made.Roots) }),
		pgdb.Column(paged, func(p *parentJob) bool { return !p.page.Last }),
	}}})
}
