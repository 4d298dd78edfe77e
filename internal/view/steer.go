package view

import (
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// Steer is the result of a command that changes live jobs, such as "job cancel" or "tree cancel".
type Steer struct {
	Action  string      `json:"action"`
	Job     tree.ID     `json:"job"`
	Tree    tree.ID     `json:"tree"`
	Scope   store.Scope `json:"scope"`
	Reached Reach       `json:"reached"` // before
	DryRun  bool        `json:"dry_run"`
	Changed int         `json:"changed"` // jobs: cancelled and dead-lettered ones, or those that are now as was asked
	// Stopping are running jobs that were asked to stop.
	Stopping int `json:"stopping"`
	// Already: all of it was being closed before, and ends as was said then.
	Already bool `json:"already"`
	// GivesUp: it was sealed, and more of its children had died than it tolerates.
	GivesUp bool `json:"gives_up"`
}

// Reach counts the live jobs that a command selects, by state.
type Reach struct {
	Jobs      int `json:"jobs"`
	Ready     int `json:"ready"`
	Scheduled int `json:"scheduled"`
	Running   int `json:"running"`
	Waiting   int `json:"waiting"`
	Held      int `json:"held"`
}

// NewReach returns the counts of the selected jobs.
func NewReach(reach store.Reach) Reach {
	return Reach{reach.Jobs, reach.Ready, reach.Scheduled, reach.Running, reach.Waiting, reach.Held}
}
