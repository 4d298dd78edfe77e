package failure

import (
	"errors"
	"fmt"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/payload"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/enqueue"
	"github.com/coppicehq/coppice/internal/validate"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// StoredResult returns what to store for a result of at most limit bytes. Errors: [*jobsql.BadResult], or an ordinary
// failure to encrypt.
func StoredResult(cipher payload.Cipher, kind string, raw []byte, limit int) ([]byte, error) {
	if err := validate.JSON(raw, limit); err != nil {
		if len(raw) <= limit { // the other errors lack a subject
			err = fmt.Errorf("its values %w", err)
		}
		return nil, &jobsql.BadResult{Err: err}
	}
	return cipher.Encrypt(payload.Result(kind), raw)
}

// OfFanOut returns the error with which an attempt fails after [enqueue.FanOut] returned err. It returns nil if repeating
// the write may succeed.
func OfFanOut(parent tree.ID, err error) error {
	var dead *storetype.DeadChildError
	var duplicate *storetype.DuplicateError
	switch {
	case errors.As(err, &dead):
		return dead
	case errors.As(err, &duplicate) && (duplicate.Waits || duplicate.Behind):
		return deadlockedKeyError(parent, duplicate)
	case errors.As(err, &duplicate):
		return duplicate
	case pgdb.IsRejected(err), errors.Is(err, enqueue.ErrNoNewChild), errors.Is(err, tree.ErrInvalid), errors.Is(err, payload.ErrEncrypt):
		return pgdb.ExplainEncoding(err)
	}
	return nil
}

// deadlockedKeyError describes a child whose dedup key is held by a job that cannot end before the parent does.
func deadlockedKeyError(parent tree.ID, duplicate *storetype.DuplicateError) error {
	holder := "the job's own"
	switch {
	case duplicate.Behind:
		holder = fmt.Sprintf("that of job %d behind it in its group", duplicate.ID)
	case duplicate.ID != parent:
		holder = fmt.Sprintf("that of job %d above it", duplicate.ID)
	}
	return &jobsql.BadFanOut{Err: fmt.Errorf(
		"dedup key %q of %s is %s, which holds it for as long as it waits; name children with tree.Key, or use another key",
		duplicate.Key, duplicate.Path, holder)}
}

// DefaultSkipReason is recorded for a skip without a reason, which would otherwise be stored as a plain completion.
const DefaultSkipReason = "skipped by its handler"
