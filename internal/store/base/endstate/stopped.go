package endstate

import (
	"context"
	"fmt"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// Stopped is a job that an operator cancelled, or a step that one rejected. It may run again, but a plan must say so.
type Stopped struct {
	Tree tree.ID

	id            tree.ID
	rejected      bool
	name, by, why string
}

// String says who stopped the job, and why.
func (s Stopped) String() string {
	text := fmt.Sprintf("job %d (%s)", s.id, s.name)
	if !s.rejected { // the error of a rejected step says who did it
		text += " was cancelled by " + tree.Clip(s.by, 100)
	}
	if s.why != "" {
		text += ": " + tree.Clip(s.why, 300)
	}
	return text
}

// stoppedSQL lists such jobs in the trees $1, by tree. Rejections come first, because a rejected run must be cancelled before it can
// be rerun. Of the jobs that ended together it takes the topmost. Dismissed jobs have rules of their own.
// It uses history_id, history_tree, dead_jobs_tree and dismissed_jobs_pkey, without locks.
var stoppedSQL = `SELECT u.root, j.id, coalesce(j.child_key, j.kind), j.actor IS NULL, coalesce(j.actor, ''),
		coalesce(` + jobsql.RedactText("j.error", "j.queue") + `, '')
	FROM unnest($1::bigint[]) AS u(root) CROSS JOIN LATERAL (
		(SELECT DISTINCT ON (actor, error, finished_at) id, kind, child_key, queue, actor, error FROM (
			SELECT * FROM {s}.history WHERE id = u.root
			UNION ALL SELECT * FROM {s}.history WHERE root_id = u.root AND parent_id IS NOT NULL) h
		WHERE state = 'cancelled' AND actor <> 'coppice' AND (SELECT true FROM {s}.dismissed_jobs WHERE id = h.id) IS NULL
		ORDER BY actor, error, finished_at, id)
		UNION ALL SELECT id, kind, child_key, queue, NULL, error FROM {s}.dead_jobs WHERE root_id = u.root AND reason = 'rejected') j
	ORDER BY 1, 4 DESC, 2`

// FirstStopped returns, for each of the trees that has one, the first stopped job that runs again. With nil, all of them do.
func FirstStopped(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, roots []tree.ID, runs func(tree.ID) bool) (found []Stopped, err error) {
	var s Stopped
	read := pgdb.ScanEach([]any{&s.Tree, &s.id, &s.name, &s.rejected, &s.by, &s.why}, func() {
		if (len(found) == 0 || found[len(found)-1].Tree != s.Tree) && (runs == nil || runs(s.id)) {
			found = append(found, s)
		}
	})
	err = pgdb.QueryTx(ctx, tx, db.SQL(stoppedSQL), []any{pgdb.Bigints(roots)}, read)
	return found, err
}
