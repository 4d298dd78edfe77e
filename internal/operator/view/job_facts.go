package view

import (
	"encoding/json"
	"time"

	"github.com/coppicehq/coppice/tree"
)

// JobFacts is what a program, a webhook or a remote worker is told about the job that it runs. Payloads are plaintext.
type JobFacts struct {
	ID           tree.ID           `json:"id"`
	RootID       tree.ID           `json:"root_id"`
	ParentID     tree.ID           `json:"parent_id,omitempty"`
	Kind         string            `json:"kind"`
	Queue        string            `json:"queue"`
	Key          string            `json:"key,omitempty"` // its name among its siblings
	Args         json.RawMessage   `json:"args"`
	Priority     int               `json:"priority"`
	Attempt      int               `json:"attempt"` // from 1
	MaxAttempts  int               `json:"max_attempts"`
	Round        int               `json:"round"`     // 0 unless it runs as a finalizer
	Finalizer    bool              `json:"finalizer"` // its children have settled
	Children     *ChildCounts      `json:"children,omitempty"`
	Tags         []string          `json:"tags"`
	Meta         map[string]string `json:"meta"`
	Failure      *tree.Failure     `json:"failure,omitempty"`    // what it was inserted for, if it is a failure job
	Tick         *Tick             `json:"tick,omitempty"`       // what it was scheduled for, if it belongs to a scheduled run
	Checkpoint   json.RawMessage   `json:"checkpoint,omitempty"` // from an earlier attempt or round
	FencingToken int64             `json:"fencing_token"`        // rises with every claim of the job
	CreatedAt    time.Time         `json:"created_at"`
}

// ChildCounts counts how a finalizer's children ended.
type ChildCounts struct {
	Total     int `json:"total"`
	Completed int `json:"completed"`
	Dead      int `json:"dead"`
	Cancelled int `json:"cancelled"`
	Removed   int `json:"removed"` // deleted from the dead-letter queue
}

// ChildResult is the result of a completed child, as its finalizer gets it.
type ChildResult struct {
	ID     tree.ID         `json:"id"`
	Key    string          `json:"key,omitempty"`
	Kind   string          `json:"kind"`
	Result json.RawMessage `json:"result"`
}

// DeadChild is a child in the dead-letter queue, as its finalizer gets it.
type DeadChild struct {
	ID     tree.ID     `json:"id"`
	Key    string      `json:"key,omitempty"`
	Kind   string      `json:"kind"`
	Reason tree.Reason `json:"reason"`
	Error  string      `json:"error"`
}
