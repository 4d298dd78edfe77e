package deadletter

import (
	"context"
	"fmt"
	"strings"

	"github.com/coppicehq/coppice/internal/store/base/payload"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/treedoc"
)

// If a dead letter's key was made from its args, it follows an edit of them. Otherwise a job with the old args would supersede the
// corrected one, and a job with the new args would not.

// errEditChangesKey rejects an edit that would change a key after its retry, or the plan of that, has compared it.
var errEditChangesKey = fmt.Errorf("%w: the job's dedup key is made from its args, so edit it first, and skip superseded jobs in a separate retry",
	ErrEditRefused)

// newKey returns the key that a resolved edit gives to a dead letter, or "" if its key stays.
func (e *Edit) newKey(c payload.Cipher, job editedJob) string {
	colon := strings.LastIndexByte(job.droppedKey, ':')
	if e.Args == nil || colon < 0 {
		return ""
	}
	keyOf := func(args []byte) string {
		plain, err := c.Decrypt(payload.Args(job.kind), args)
		if err != nil {
			return ""
		}
		return treedoc.KeyByArgs(job.droppedKey[:colon], plain) // the job may have been moved to another kind
	}
	if key := keyOf(e.Args); key != job.droppedKey && keyOf([]byte(job.args)) == job.droppedKey {
		return key
	}
	return ""
}

// editKey changes the key of the entry that is to be edited. It precedes the restore, which records the key in the audit log.
// It uses dead_jobs_pkey.
func (r *restorer) editKey(ctx context.Context, roots []int64) error {
	if r.o.edit == nil || len(r.rs.chosen)+len(r.rs.skip.jobs) == 0 {
		return nil
	}
	entries, _ := r.entries.entriesOf(roots)
	jobs, err := readEditedJobs(ctx, r.db, r.tx, deadTable, noLock, entries)
	if err != nil || len(jobs) == 0 {
		return err
	}
	job := jobs[entries[0]]
	var key string
	if edit, unfit := r.o.edit.patched(r.db.Cipher(), job); unfit == nil { // otherwise applyEdit reports it
		key = edit.newKey(r.db.Cipher(), job)
	}
	if key == "" {
		return nil
	}
	if r.o.SkipSuperseded {
		return errEditChangesKey
	}
	const text = `UPDATE {s}.dead_jobs SET dropped_key = $2::text WHERE id = $1::bigint`
	return pgdb.QueryTx(ctx, r.tx, r.db.SQL(text), []any{job.id, key}, pgdb.DiscardRows)
}
