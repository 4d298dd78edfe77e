package deadletter

import (
	"context"
	"fmt"
	"strings"

	"github.com/coppicehq/coppice/internal/clip"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/payload"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/util/jsonedit"
	"github.com/coppicehq/coppice/tree"
)

// earlierArgsSQL returns the args that the jobs $1 of the trees $2 had before each of their last ten edits, newest first. It uses audit_tree, and
// takes no locks.
const earlierArgsSQL = `SELECT u.id, a.args FROM unnest($1::bigint[], $2::bigint[]) AS u(id, root) CROSS JOIN LATERAL (
		SELECT id, coalesce((detail -> 'before' -> 'args')::text, 'null') AS args FROM {s}.audit
		WHERE root_id = u.root AND job_id = u.id AND action = 'edit' ORDER BY id DESC LIMIT 10) a
	ORDER BY a.id DESC`

// addEarlierArgs sets the earlier args of the jobs whose own edit replaces their args without saying which its author saw.
func addEarlierArgs(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, jobs map[int64]editedJob, named map[tree.ID]Edit) error {
	var ids, roots []int64
	for id, job := range jobs {
		e := named[tree.ID(id)]
		if replaces := e.Args != nil && e.IfArgs == nil; replaces && !e.resolved && !job.hidden {
			ids, roots = append(ids, id), append(roots, int64(job.root))
		}
	}
	if len(ids) == 0 {
		return nil
	}
	var id int64
	var args string
	return pgdb.QueryTx(ctx, tx, db.SQL(earlierArgsSQL), []any{ids, roots}, pgdb.ScanEach([]any{&id, &args}, func() {
		job := jobs[id]
		job.earlierArgs = append(job.earlierArgs, []byte(args))
		jobs[id] = job
	}))
}

// checkCurrent refuses an edit whose author saw other args than the job has. IfArgs says which those were. Without it, the job's earlier
// args show whether the new ones were made from one of those. A patch needs neither, because it keeps the other fields.
// Errors: [jobsql.ErrEditConflict].
func (e *Edit) checkCurrent(c payload.Cipher, job editedJob) error {
	if e.resolved || e.IfArgs == nil && len(job.earlierArgs) == 0 {
		return nil
	}
	if job.hidden { // the answer would confirm a guess
		return fmt.Errorf("%w: the queue is hidden, so its args cannot be compared with the expected ones", ErrBadPatch)
	}
	plain := func(args []byte) []byte { // without the key, ciphertext is compared as it is
		if decrypted, err := c.Decrypt(payload.Args(job.kind), args); err == nil {
			return decrypted
		}
		return args
	}
	current := plain([]byte(job.args))
	if e.IfArgs != nil {
		if !jsonedit.Equal(plain(e.IfArgs), current) {
			return fmt.Errorf("%w: the args have changed since they were read; read them again", jobsql.ErrEditConflict)
		}
		return nil
	}
	undone := clip.String(strings.Join(jsonedit.Undone(pgdb.Column(job.earlierArgs, plain), current, plain(e.Args)), ", "), 200)
	if undone == "" {
		return nil
	}
	if payload.IsEncrypted([]byte(job.args)) { // even the names of its fields are secret
		undone = "some fields"
	}
	return fmt.Errorf("%w: the new args would undo an earlier edit of %s; start from the current args, or set single fields; "+
		"to undo it on purpose, also give the current args (--from-args, or if_args in the API)", jobsql.ErrEditConflict, undone)
}
