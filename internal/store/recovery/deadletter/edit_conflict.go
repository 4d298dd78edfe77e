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
)

// earlierArgsSQL returns the args that job $2 of tree $1 had before each of its last ten edits, newest first. It uses audit_tree, and takes
// no locks.
const earlierArgsSQL = `SELECT coalesce((detail -> 'before' -> 'args')::text, 'null') FROM {s}.audit
	WHERE root_id = $1::bigint AND job_id = $2::bigint AND action = 'edit' ORDER BY id DESC LIMIT 10`

// checkCurrent refuses an edit whose author saw other args than the job has. IfArgs says which those were. Without it, the audit log
// shows whether new args for a named job were made from an earlier version. A patch needs neither, because it keeps the other fields.
// Errors: [jobsql.ErrEditConflict].
func (e *Edit) checkCurrent(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, job editedJob, named bool) error {
	replaces := e.Args != nil && named && !job.hidden
	if e.resolved || e.IfArgs == nil && !replaces {
		return nil
	}
	if job.hidden { // the answer would confirm a guess
		return fmt.Errorf("%w: the queue is hidden, so its args cannot be compared with the expected ones", ErrBadPatch)
	}
	plain := func(args []byte) []byte { // without the key, ciphertext is compared as it is
		if decrypted, err := db.Cipher().Decrypt(payload.Args(job.kind), args); err == nil {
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
	var earlier [][]byte
	var args string
	read := pgdb.ScanEach([]any{&args}, func() { earlier = append(earlier, plain([]byte(args))) })
	if err := pgdb.QueryTx(ctx, tx, db.SQL(earlierArgsSQL), []any{int64(job.root), job.id}, read); err != nil {
		return err
	}
	undone := clip.String(strings.Join(jsonedit.Undone(earlier, current, plain(e.Args)), ", "), 200)
	if undone == "" {
		return nil
	}
	if payload.IsEncrypted([]byte(job.args)) { // even the names of its fields are secret
		undone = "some fields"
	}
	return fmt.Errorf("%w: the new args would undo an earlier edit of %s; start from the current args, or set single fields; "+
		"to undo it on purpose, also give the current args (--from-args, or if_args in the API)", jobsql.ErrEditConflict, undone)
}
