package store

import (
	"cmp"
	"time"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/coppicehq/coppice/tree"
)

// Position is a place in a queue's order: by priority, then due time, then id.
type Position struct {
	Priority int16
	RunAt    time.Time
	ID       tree.ID
}

// dueTime scans the due time of a job that has come due. One set with SQL may be -infinity, which is read as the zero time.
type dueTime time.Time

// ScanTimestamptz implements pgtype.TimestamptzScanner.
func (t *dueTime) ScanTimestamptz(v pgtype.Timestamptz) error {
	*t = dueTime(v.Time)
	return nil
}

// Compare orders positions.
func (p Position) Compare(q Position) int {
	return cmp.Or(cmp.Compare(p.Priority, q.Priority), p.RunAt.Compare(q.RunAt), cmp.Compare(p.ID, q.ID))
}
