package runner

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/secret"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
)

// Errors and reasons are stored as plaintext, and a program or a webhook may repeat a job's args in whatever it says. So if the worker
// encrypts, their words go only to the job's log, which is encrypted too:
//
//	exit status 1: card 4242 declined      without keys
//	exit status 1: [see the encrypted log: coppice job logs 17]
//
// The functions of this file change nothing outside a [Masked] handler.

// jobKey is the context key of the attempt's *Job.
type jobKey struct{}

// encryptedJob returns the attempt's job if its payloads and its log are encrypted, and otherwise nil.
func encryptedJob(ctx context.Context) *Job {
	job, _ := ctx.Value(jobKey{}).(*Job)
	if job == nil || !pgdb.Of(job.Client().Store()).Cipher().Encrypts() {
		return nil
	}
	return job
}

// LogReference returns what stands for output in the error of an encrypted job. For any other job it returns "".
func LogReference(ctx context.Context) string {
	job := encryptedJob(ctx)
	if job == nil {
		return ""
	}
	return fmt.Sprintf("[see the encrypted log: coppice job logs %d]", job.ID)
}

// Quote returns what an error or a reason may say for a masked text from a program or a webhook. For an encrypted job, it writes the
// text to the log, and returns the [LogReference].
func Quote(ctx context.Context, text string) string {
	job := encryptedJob(ctx)
	if job == nil || text == "" {
		return text
	}
	fmt.Fprintln(job.LogWriter(), strings.TrimSpace(text))
	KeepLog(job)
	return LogReference(ctx)
}

// KeepLog keeps the log to which an error or a reason refers. A queue would drop that of a skip or a cancellation.
func KeepLog(job *Job) {
	if log, ok := job.LogWriter().(interface{ Keep() }); ok {
		log.Keep()
	}
}

// QuoteError is [Quote] for an error that may repeat such a text. It also masks it.
func QuoteError(ctx context.Context, err error) error {
	err = secret.From(ctx).MaskError(err)
	if err == nil || encryptedJob(ctx) == nil {
		return err
	}
	return errors.New(Quote(ctx, err.Error()))
}
