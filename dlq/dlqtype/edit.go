package dlqtype

import "github.com/coppicehq/coppice/tree"

// EditDiff shows what an edit changes in one job.
type EditDiff struct {
	ID      tree.ID       `json:"id"`      // the job
	Changes []FieldChange `json:"changes"` // at most 100; hidden args appear as one change, without their values
	More    int           `json:"more"`    // changes that are not listed
}

// FieldChange is one changed field. The values are JSON text, cut to 1,000 bytes, or empty where the field is absent.
type FieldChange struct {
	Field  string `json:"field"` // args, a path that begins with it, tags, priority, max_attempts, step_done, queue or kind
	Before string `json:"before"`
	After  string `json:"after"`
}
