package view

import (
	"github.com/coppicehq/coppice/internal/store/base/queues"
	"github.com/coppicehq/coppice/tree"
)

// QueueFair is the result of making a queue fair, or of undoing that.
type QueueFair struct {
	Queue   string `json:"queue"`
	Fair    bool   `json:"fair"`
	Changed bool   `json:"changed"` // false: it already had this setting
}

// QueueShares says who is using a queue.
type QueueShares struct {
	Queue   string  `json:"queue"`
	Fair    bool    `json:"fair"`     // its slots are divided among the shares
	Running int64   `json:"running"`  // in the whole queue
	Total   int     `json:"total"`    // shares with running or ready jobs, including those beyond the limit
	AtLeast bool    `json:"at_least"` // total is a lower bound: shares without running jobs may be missing
	Shares  []Share `json:"shares"`   // by running jobs and then by ready ones, most first
}

// Share is the jobs of a queue that have the same bulk retry, share key or tree, or none of them.
type Share struct {
	Type   queues.ShareType `json:"type" enum:"restored,key,tree,standalone"`
	Key    string           `json:"key,omitempty"`
	RootID tree.ID          `json:"root_id,omitempty"`
	BulkID int64            `json:"bulk_id,omitempty"`
	Kind   string           `json:"kind"` // of one of its jobs

	Running            int64   `json:"running"`
	Ready              int64   `json:"ready"` // including jobs that wait for a group or a limit
	OldestReadySeconds float64 `json:"oldest_ready_seconds"`
	AtLeast            bool    `json:"at_least"` // ready and oldest_ready_seconds are lower bounds
}

// NewQueueShares returns the view of a queue's shares.
func NewQueueShares(queue string, q queues.QueueShares) QueueShares {
	return QueueShares{queue, q.Fair, q.Running, q.Total, q.AtLeast, List(q.Shares, func(r queues.ShareRow) Share {
		return Share{r.Type, r.Key, r.RootID, r.BulkID, r.Kind, r.Running, r.Ready, r.OldestReady.Seconds(), r.AtLeast}
	})}
}
