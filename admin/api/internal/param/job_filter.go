package param

import "github.com/coppicehq/coppice/tree"

// TreeFilter selects trees by their roots, as query parameters or as an object in a body. Its fields are named like the flags.
type TreeFilter struct {
	Where     Strings        `query:"where,explode" json:"where,omitempty" doc:"Meeting all these conditions, such as args.site=7."`
	Queue     Strings        `query:"queue,explode" json:"queue,omitempty" doc:"In one of these queues."`
	Kind      Strings        `query:"kind,explode" json:"kind,omitempty" doc:"Of one of these kinds."`
	State     Strings        `query:"state,explode" json:"state,omitempty" doc:"In one of these states: ready, scheduled, running or waiting."`
	Tag       Strings        `query:"tag,explode" json:"tag,omitempty" doc:"With all these tags."`
	OlderThan Strings        `query:"older_than,explode" json:"older_than,omitempty" doc:"Inserted before this time, or an age such as 90m."`
	NewerThan Strings        `query:"newer_than,explode" json:"newer_than,omitempty" doc:"Inserted at or after this time or age."`
	Held      Optional[bool] `query:"held" json:"held,omitzero" doc:"On hold. Only true is a condition."`
	Stalled   Optional[bool] `query:"stalled" json:"stalled,omitzero" doc:"Blocked by a dead child. Only true is a condition."`
	All       bool           `json:"all,omitempty" doc:"Confirms that an action with no other condition applies to everything."`
}

// JobFilter selects live jobs.
type JobFilter struct {
	TreeFilter
	Tree Optional[tree.ID] `query:"tree" json:"tree,omitzero" minimum:"1" doc:"In the tree that contains this job."`
}

// LiveAction is embedded in the body of an action on many live jobs or trees, beside its filter.
type LiveAction struct {
	Action
	Confirmed
	IDs  []tree.ID `json:"ids,omitempty" minItems:"1" maxItems:"10000" minimum:"1" doc:"The jobs, or any job of each tree."`
	Rate Quantity  `json:"rate,omitempty" doc:"The maximum jobs per second, or a rate such as 30/min."`
}

// JobsAction is the body of an action on many live jobs.
type JobsAction struct {
	LiveAction
	Filter *JobFilter `json:"filter,omitempty" doc:"The live jobs that match every field. An alternative to ids."`
	Below  bool       `json:"below,omitempty" doc:"Include descendants. Cancelling a job with live children requires it."`
}

// TreesAction is the body of an action on many trees.
type TreesAction struct {
	LiveAction
	Filter *TreeFilter `json:"filter,omitempty" doc:"The trees whose live root matches every field. An alternative to ids."`
}

// Jobs returns the request in the form of one on jobs.
func (a TreesAction) Jobs() JobsAction {
	if a.Filter == nil {
		return JobsAction{LiveAction: a.LiveAction}
	}
	return JobsAction{LiveAction: a.LiveAction, Filter: &JobFilter{TreeFilter: *a.Filter}}
}
