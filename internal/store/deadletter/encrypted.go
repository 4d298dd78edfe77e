package deadletter

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/jobsql"
	"github.com/coppicehq/coppice/internal/store/payload"
	"github.com/coppicehq/coppice/internal/store/pgdb"
)

// ErrEncrypted is wrapped by the error returned for an edit of an encrypted job that needs a key that the store lacks.
var ErrEncrypted = errors.New("the job is encrypted")

// encryptedJSON stands for encrypted args in a diff.
const encryptedJSON = `"(encrypted)"`

// checkEncrypted refuses an edit that would store plaintext in an encrypted job, or ciphertext that its handler could
// not read. If the edit patches encrypted args, it sets Args to their plaintext.
func (e *DeadEdit) checkEncrypted(c payload.Cipher, job editable, patches bool) error {
	encrypted := payload.IsEncrypted([]byte(job.args))
	isPlain := func(value []byte) bool { return value != nil && !payload.IsEncrypted(value) }
	if encrypted && !c.Encrypts() && (patches || isPlain(e.Args) || isPlain(e.StepResult) && !isNull(e.StepResult)) {
		return fmt.Errorf("%w, so its args and step results can be edited only by a program that has the encryption keys", ErrEncrypted)
	}
	if e.Args == nil && patches && encrypted && !job.hidden {
		e.Args = []byte(job.args)
	}
	args, err := c.Decrypt(payload.Args(job.kind), e.Args)
	if err == nil {
		_, err = c.Decrypt(payload.Step(job.kind, e.StepDone), e.StepResult)
	}
	if err != nil && (patches || c.HasCodec()) { // without keys, old ciphertext from the audit log can still be put back
		return fmt.Errorf("%w: %w", ErrEncrypted, err)
	}
	if patches {
		e.Args = args
	}
	return nil
}

func isNull(value []byte) bool { return string(bytes.TrimSpace(value)) == "null" }

// encrypt encrypts the new values of a resolved edit. Plaintext args are encrypted even if the edit keeps them, because the
// audit log gets a copy: before is that copy, or nil if the stored args serve.
func (e *DeadEdit) encrypt(c payload.Cipher, job editable) (before []byte, err error) {
	if !c.Encrypts() {
		return nil, nil
	}
	once := func(f payload.Field, value []byte) []byte {
		if err == nil && payload.KeyID(value) == "" {
			value, err = c.Encrypt(f, value)
		}
		return value
	}
	if before = once(payload.Args(job.kind), []byte(job.args)); e.Args == nil {
		e.Args = before
	}
	e.Args, e.StepResult = once(payload.Args(job.kind), e.Args), once(payload.Step(job.kind, e.StepDone), e.StepResult)
	return before, err
}

// encryptedSample is how many dead letters CheckSearchable examines.
const encryptedSample = 100

// CheckSearchable refuses a filter by args if the newest dead letters that match its other conditions are all encrypted.
// An empty result would suggest that no job has those args. It reads like [Sample]. Errors: [jobsql.ErrBadFilter].
func CheckSearchable(ctx context.Context, db *pgdb.DB, f DeadFilter) error {
	if len(f.args()) == 0 {
		return nil
	}
	f.Args, f.AllArgs = nil, nil
	sample, _, err := Sample(ctx, db, f, encryptedSample)
	if err != nil || len(sample.IDs) == 0 {
		return err
	}
	// It uses dead_jobs_pkey.
	all, err := pgdb.QueryOne(ctx, db, pgdb.TxOptions{}, pgx.RowTo[bool], `SELECT coalesce(bool_and(d.key IS NOT NULL), false)
		FROM unnest($1::bigint[]) AS u(id)
		CROSS JOIN LATERAL (SELECT `+jobsql.KeyOf("args")+` AS key FROM {s}.dead_jobs WHERE id = u.id OFFSET 0) d`, pgdb.Bigints(sample.IDs))
	if err == nil && all {
		return fmt.Errorf("%w: the args of these dead letters are encrypted and cannot be searched; filter by subject, tag or kind",
			jobsql.ErrBadFilter)
	}
	return err
}
