package jobsql

import (
	"errors"
	"fmt"

	"github.com/coppicehq/coppice/tree"
)

// ErrNotFound is wrapped by the error returned for a job or tree that is in no table: either the id was never assigned,
// or the job has ended and its history is no longer kept.
var ErrNotFound = errors.New("not live, not in the dead-letter queue and not in the history")

// Page sizes of every list that the store reads.
const (
	DefaultPage = 100  // rows, if the limit is zero or negative
	MaxPage     = 1000 // rows; larger limits are reduced to this
)

// Place is the table that has a job's row.
type Place string

// The places of a job. It moves from one to another in one transaction and is never in two.
const (
	PlaceLive    Place = "live"    // jobs
	PlaceDead    Place = "dead"    // dead_jobs
	PlaceHistory Place = "history" // history
)

// Counters are a parent's counts of its children.
type Counters struct {
	Pending   int `db:"pending"`   // not yet settled
	Completed int `db:"completed"` //
	Dead      int `db:"dead"`      // in the dead-letter queue
	Cancelled int `db:"cancelled"` //
	Removed   int `db:"removed"`   // deleted from the dead-letter queue
}

// PageSize clamps what a caller asked for.
func PageSize(limit int) int {
	if limit <= 0 {
		return DefaultPage
	}
	return min(limit, MaxPage)
}

// CheckSearchTerm rejects a search term that PostgreSQL cannot store, and that therefore matches nothing.
func CheckSearchTerm(what, word string) error {
	if word != tree.CleanText(word, len(word)) {
		return fmt.Errorf("%w: the %s %q contains NUL or invalid UTF-8", ErrBadFilter, what, tree.Clip(word, tree.MaxKindBytes))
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

// ErrBadFilter is wrapped by the error returned for an invalid [deadletter.DeadFilter]. The error's text gives the reason.
var ErrBadFilter = errors.New("bad filter")
