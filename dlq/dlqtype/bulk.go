package dlqtype

import (
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// BulkID identifies a bulk operation. Ids start at 1 and ascend.
type BulkID int64

// BulkKind is what a bulk operation does, such as dlq.BulkRetry or store.BulkCancel. The values are stable.
type BulkKind string

// BulkState is the state of a bulk operation, such as dlq.BulkRunning. The values are stable.
type BulkState string

// Ended reports whether the state is final.
func (s BulkState) Ended() bool { return s == "stopped" || s == "cancelled" || s == "done" }

// JobBulk holds the parameters that only a bulk operation on live jobs or trees has, as in store.JobBulkSpec. The entries of such an
// operation are the selected jobs or trees. Its Entries field counts those that it changed, and Jobs the jobs that it updated or, without
// their descendants, cancelled.
type JobBulk struct {
	Scope    storetype.Scope      `json:"scope"`              // whether the entries are jobs, branches or trees
	Priority int                  `json:"priority,omitempty"` // for store.BulkPriority
	Filter   *storetype.JobFilter `json:"-"`                  // nil: the entries were given by id
	To       storetype.MoveTarget `json:"move,omitzero"`      // for store.BulkMove
}

// BulkSums holds further totals of a bulk retry. The fields from Waiting to Skipped are as in dlq.Retried.
type BulkSums struct {
	Waiting  int64 `json:"waiting"`
	Again    int64 `json:"again"`
	Stopped  int64 `json:"stopped"`
	Reopened int64 `json:"reopened"` // not included in Jobs
	Detached int64 `json:"detached"`
	Keys     int64 `json:"keys"`
	Held     int64 `json:"held"`
	Released int64 `json:"released"`
	Skipped  int64 `json:"skipped"`
	Along    int64 `json:"along"` // entries restored early or cancelled, together with another entry of their tree

	Cancelled int64 `json:"cancelled"` // jobs that a retry or a delete cancelled, for want of a child or dependency

	Handled int64 `json:"handled,omitempty"` // entries that someone else retried, completed, dismissed or changed before their turn; set when the retry is done
}

// BulkFailure is an entry whose tree the database rejected.
type BulkFailure struct {
	ID    tree.ID `json:"id"`    // the entry
	Error string  `json:"error"` // the database's error
}
