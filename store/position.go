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

// Compare orders positions.
func (p Position) Compare(q Position) int {
	return cmp.Or(cmp.Compare(p.Priority, q.Priority), p.RunAt.Compare(q.RunAt), cmp.Compare(p.ID, q.ID))
}

// Range is a part of a queue that a claim searches.
type Range struct {
	After Position // exclusive start; with a zero RunAt, the start of the priority
	Until Position // inclusive end; with a zero RunAt, the end of the priority
	Only  tree.ID  // if not 0, the range is just this job and the other fields are ignored
}

// rangeArgs returns the range parameters of claimWithinSQL.
func rangeArgs(ranges []Range) []any {
	n := len(ranges)
	after, until := make([]int16, n), make([]int16, n)
	afterAt, untilAt := make([]pgtype.Timestamptz, n), make([]pgtype.Timestamptz, n)
	afterID, untilID, only := make([]int64, n), make([]int64, n), make([]int64, n)
	for i, r := range ranges {
		after[i], afterAt[i], afterID[i] = r.After.Priority, bound(r.After.RunAt, pgtype.NegativeInfinity), int64(r.After.ID)
		until[i], untilAt[i], untilID[i] = r.Until.Priority, bound(r.Until.RunAt, pgtype.Infinity), int64(r.Until.ID)
		only[i] = int64(r.Only)
	}
	return []any{after, afterAt, afterID, until, untilAt, untilID, only}
}

func bound(at time.Time, open pgtype.InfinityModifier) pgtype.Timestamptz {
	if at.IsZero() {
		return pgtype.Timestamptz{InfinityModifier: open, Valid: true}
	}
	return pgtype.Timestamptz{Time: at, Valid: true}
}
