package jobsql

import (
	"cmp"
	"time"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/coppicehq/coppice/tree"
)

// Keys are a job's group and limit, which restrict the jobs it may run concurrently with. Empty means none.
type Keys struct {
	Group string
	Limit string
}

// HasKeys reports whether a job has a group or a limit.
func HasKeys(k Keys) bool { return k.Group != "" || k.Limit != "" }

// Fence identifies one claim of one job. A write with a stale fence changes nothing.
type Fence struct {
	ID  tree.ID
	Seq int64
}

// FenceArrays returns the ids and the claim numbers of fences, as parameters.
func FenceArrays(fences []Fence) (ids, seqs []int64) {
	ids, seqs = make([]int64, len(fences)), make([]int64, len(fences))
	for i, f := range fences {
		ids[i], seqs[i] = int64(f.ID), f.Seq
	}
	return ids, seqs
}

// Position is a point in a queue's order: by priority, then due time, then id.
type Position struct {
	Priority int16
	RunAt    time.Time
	ID       tree.ID
}

// DueTime scans the due time of a job that is due. One set with SQL may be -infinity, which is read as the zero time.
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

// Location is where a row's version was stored when it was read: its ctid. It saves an index lookup, but is only a
// hint, since any update moves the row. The zero value means unknown.
type Location struct {
	page uint32
	item uint16 // from 1
}

// ScanTID implements pgtype.TIDScanner.
func (l *Location) ScanTID(tid pgtype.TID) error {
	l.page, l.item = tid.BlockNumber, tid.OffsetNumber
	return nil
}

// Scan implements sql.Scanner, for every driver: lib/pq returns bytes, which pgtype.TID does not accept.
func (l *Location) Scan(src any) error {
	if text, ok := src.([]byte); ok {
		src = string(text)
	}
	var tid pgtype.TID
	if err := tid.Scan(src); err != nil {
		return err
	}
	return l.ScanTID(tid)
}

// TID returns the location as a parameter, which is NULL if it is unknown.
func TID(l Location) pgtype.TID {
	return pgtype.TID{BlockNumber: l.page, OffsetNumber: l.item, Valid: l.item != 0}
}
