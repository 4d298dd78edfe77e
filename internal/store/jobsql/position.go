package jobsql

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

// DueTime scans the due time of a job that has come due. One set with SQL may be -infinity, which is read as the zero time.
type DueTime time.Time

// ScanTimestamptz implements pgtype.TimestamptzScanner.
func (t *DueTime) ScanTimestamptz(v pgtype.Timestamptz) error {
	*t = DueTime(v.Time)
	return nil
}

// Compare orders positions.
func (p Position) Compare(q Position) int {
	return cmp.Or(cmp.Compare(p.Priority, q.Priority), p.RunAt.Compare(q.RunAt), cmp.Compare(p.ID, q.ID))
}
