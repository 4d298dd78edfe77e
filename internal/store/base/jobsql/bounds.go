package jobsql

import (
	"errors"
	"fmt"

	"github.com/coppicehq/coppice/internal/clip"
	"github.com/coppicehq/coppice/tree"
)

// ErrNotFound is wrapped by the error returned for a job or tree that is in no table: either the id was never assigned,
// or the job has ended and its history is no longer kept.
var ErrNotFound = errors.New("not live, not in the dead-letter queue and not in the history")

// Page sizes of every list.
const (
	DefaultPage = 100  // rows, if the limit is zero or negative
	MaxPage     = 1000 // rows; larger limits are reduced to this
)

// PageSize clamps a requested limit.
func PageSize(limit int) int {
	if limit <= 0 {
		return DefaultPage
	}
	return min(limit, MaxPage)
}

// CheckSearchTerm rejects a search term that PostgreSQL cannot store, and that therefore matches nothing.
func CheckSearchTerm(what, term string) error {
	if term != tree.CleanText(term, len(term)) {
		return fmt.Errorf("%w: the %s %q contains NUL or invalid UTF-8", ErrBadFilter, what, clip.String(term, tree.MaxKindBytes))
	}
	return nil
}

// Page trims rows, which were read with limit+1, to limit. It also returns the id after which the next page starts, or
// zero if there is none.
func Page[T any](rows []T, limit int, id func(T) tree.ID) ([]T, tree.ID) {
	if len(rows) <= limit {
		return rows, 0
	}
	rows = rows[:limit]
	return rows, id(rows[limit-1])
}

// ErrBadFilter is wrapped by the error returned for an invalid filter. The error's text gives the reason.
var ErrBadFilter = errors.New("bad filter")

// MaxRate is the highest rate of a limit or a bulk operation, per second.
const MaxRate = 1_000_000

// UpdateChunk bounds the rows per transaction of an operation on many jobs.
const UpdateChunk = 5_000

// ErrEditConflict is wrapped by the error returned for an edit that was made from another version than the stored one.
var ErrEditConflict = errors.New("edit conflict")
