package store

import (
	"cmp"
	"time"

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
