package view

import "github.com/coppicehq/coppice/tree"

// WorkSummary is what "coppice work --until-idle" did.
type WorkSummary struct {
	Completed      int64      `json:"completed"`
	Dead           int64      `json:"dead"`
	Cancelled      int64      `json:"cancelled"`
	Retries        int64      `json:"retries"` // failed attempts that were not the job's last
	ElapsedSeconds float64    `json:"elapsed_seconds"`
	Interrupted    bool       `json:"interrupted"`
	Left           []WorkLeft `json:"left"` // at most 20 groups; empty after an interruption
}

// WorkLeft is a group of live jobs that a worker did not wait for.
type WorkLeft struct {
	Reason string  `json:"reason"` // stalled, no_worker, held, paused, scheduled or waiting
	Kind   string  `json:"kind"`
	Queue  string  `json:"queue"`
	Jobs   int64   `json:"jobs"`
	First  tree.ID `json:"first"` // the lowest ID
}
