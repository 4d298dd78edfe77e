package view

import (
	"time"

	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// Trees is a page of trees.
type Trees struct {
	LeftOut

	Trees []Tree  `json:"trees"`
	Next  tree.ID `json:"next"` // cursor of the next page; 0 on the last page

	NextCursor string `json:"next_cursor,omitempty"` // replaces next if the list spans the nodes of a cluster
}

// Tree summarizes a tree: the state of its root and the number of its jobs.
type Tree struct {
	ID        tree.ID         `json:"id"`
	Place     storetype.Place `json:"place"`
	Kind      string          `json:"kind"`
	Queue     string          `json:"queue"`
	State     tree.State      `json:"state"`
	Held      bool            `json:"held"`
	Sealed    bool            `json:"sealed"`
	Closing   string          `json:"closing,omitempty"`
	Round     int             `json:"round"`
	CreatedAt time.Time       `json:"created_at"`
	EndedAt   *time.Time      `json:"ended_at"`
	StalledAt *time.Time      `json:"stalled_at"`
	StalledBy tree.ID         `json:"stalled_by,omitempty"` // the oldest dead child that blocks it
	// StalledReason is why that child is dead.
	StalledReason tree.Reason `json:"stalled_reason,omitempty"`
	Reason        tree.Reason `json:"reason,omitempty"`
	Children      Counters    `json:"children"` // of the root
	Jobs          Totals      `json:"jobs"`     // of the whole tree, including the root
	// Incomplete means that it has completed without some of its jobs, at any depth.
	Incomplete bool `json:"incomplete,omitempty"`
	RunLabel

	Shown
}

// Totals counts the jobs of a whole tree.
type Totals struct {
	Live      int64 `json:"live"`
	Completed int64 `json:"completed"`
	Cancelled int64 `json:"cancelled"`
	Dead      int64 `json:"dead"`
	More      bool  `json:"at_least"` // the counts are lower bounds
}

// Child is the short form of a job, used in trees and lists.
type Child struct {
	ID          tree.ID         `json:"id"`
	Place       storetype.Place `json:"place"`
	Kind        string          `json:"kind"`
	Key         string          `json:"key,omitempty"`
	State       tree.State      `json:"state"`
	Stalled     bool            `json:"stalled,omitempty"`    // by a dead child of its own
	StalledBy   tree.ID         `json:"stalled_by,omitempty"` // a dead letter that blocks it, at any depth
	Held        bool            `json:"held,omitempty"`
	Closing     string          `json:"closing,omitempty"` // how a terminating job will end
	Queue       string          `json:"queue"`
	Round       int             `json:"round"`
	Attempt     int             `json:"attempt"`
	MaxAttempts int             `json:"max_attempts"`
	Reason      tree.Reason     `json:"reason,omitempty"`
	LastError   string          `json:"last_error,omitempty"`
	Headline    string          `json:"headline,omitempty"` // the part of the error that says what went wrong
	Counters    *Counters       `json:"counters,omitempty"` // of its children, if it has or had any
	Pages       *Pages          `json:"pages,omitempty"`    // if it is a paged job

	After    []string `json:"after,omitempty"`    // the keys of its dependencies
	Blocked  bool     `json:"blocked,omitempty"`  // it waits for its or an ancestor's dependencies, or did when it ended
	Skipped  bool     `json:"skipped,omitempty"`  // it completed without doing its work
	Optional bool     `json:"optional,omitempty"` // it is a step whose run goes on if it dies
}

// NewTrees returns a page of trees. next is the cursor of the following page, or 0.
func NewTrees(trees []store.TreeRow, next tree.ID) Trees {
	out := Trees{Trees: []Tree{}, Next: next}
	for _, r := range trees {
		out.Trees = append(out.Trees, Tree{
			ID: r.RootID, Place: r.Place, Kind: r.Kind, Queue: r.Queue, State: r.State, Held: r.Held, Sealed: r.Sealed,
			Closing: r.Closing, Round: r.Round, CreatedAt: r.CreatedAt, EndedAt: r.EndedAt, StalledAt: r.StalledAt,
			StalledBy: r.StalledBy, StalledReason: r.StalledReason,
			Reason: r.Reason, Children: NewCounters(r.Counters), Jobs: Totals(r.Totals), Incomplete: r.Incomplete,
		})
	}
	return out
}

// NewChild returns the short form of a job. Only [ReadTree] sets Stalled and StalledBy.
func NewChild(c store.ChildRow) Child {
	out := Child{
		ID: c.ID, Place: c.Place, Kind: c.Kind, Key: c.ChildKey, State: c.State, Held: c.Held, Queue: c.Queue,
		Round: c.Round, Attempt: c.Attempt, MaxAttempts: c.MaxAttempts, Reason: c.Reason, LastError: c.LastError, Headline: c.Headline(),
		After: c.After.Keys(), Blocked: c.Blocked, Skipped: c.Skipped, Optional: c.Optional, Pages: newPages(c.Paged, c.MorePages, c.Round, c.Counters),
	}
	if c.State.Live() {
		out.Closing = c.Closing
	}
	if c.Round > 0 {
		out.Counters = new(NewCounters(c.Counters))
	}
	return out
}
