package param

import "github.com/coppicehq/coppice/tree"

// DeadFilter selects dead letters, as query parameters or as an object in a body. Its fields are named like the flags.
type DeadFilter struct {
	Where Strings `query:"where,explode" json:"where,omitempty" doc:"Meeting all these conditions, such as args.site=7."`

	Cause       Strings `query:"cause,explode" json:"cause,omitempty" doc:"With one of these causes or variants, from /dead-letters/causes."`
	Queue       Strings `query:"queue,explode" json:"queue,omitempty" doc:"In one of these queues."`
	Kind        Strings `query:"kind,explode" json:"kind,omitempty" doc:"Of one of these kinds."`
	Reason      Strings `query:"reason,explode" json:"reason,omitempty" doc:"Failed for one of these reasons, such as attempts_spent."`
	Fingerprint Strings `query:"fingerprint,explode" json:"fingerprint,omitempty" doc:"With one of these fingerprints or unique prefixes."`
	ID          Numbers `query:"id,explode" json:"id,omitempty" doc:"With one of these job IDs."`
	Tree        Numbers `query:"tree,explode" json:"tree,omitempty" doc:"In a tree that contains one of these jobs."`
	Parent      Numbers `query:"parent,explode" json:"parent,omitempty" doc:"Children of one of these jobs."`

	Subject Strings `query:"subject,explode" json:"subject,omitempty" doc:"With one of these subjects."`
	Origin  Strings `query:"origin,explode" json:"origin,omitempty" doc:"With one of these origins."`
	Impact  Strings `query:"impact,explode" json:"impact,omitempty" doc:"With one of these impacts: none, degraded or blocking."`

	ExcludeCause Strings `query:"exclude_cause,explode" json:"exclude_cause,omitempty" doc:"With none of these causes."`

	Text Strings `query:"text,explode" json:"text,omitempty" doc:"With all these case-insensitive substrings in the error."`
	Args JSON    `query:"args" json:"args,omitempty" doc:"With args that contain this JSON."`
	Tag  Strings `query:"tag,explode" json:"tag,omitempty" doc:"With all these tags."`

	Since       Strings `query:"since,explode" json:"since,omitempty" doc:"Failed at or after this time, or within an age such as 90m."`
	Until       Strings `query:"until,explode" json:"until,omitempty" doc:"Failed before this time or age."`
	MinAttempts Numbers `query:"min_attempts,explode" json:"min_attempts,omitempty" doc:"With at least this many attempts."`
	MaxAttempts Numbers `query:"max_attempts,explode" json:"max_attempts,omitempty" doc:"With at most this many attempts."`

	Roots   Optional[bool] `query:"roots" json:"roots,omitzero" doc:"Without a parent. Only true is a condition."`
	Orphans Optional[bool] `query:"orphans" json:"orphans,omitzero" doc:"With an ancestor that has ended. Only true is a condition."`
	Kept    Optional[bool] `query:"kept" json:"kept,omitzero" doc:"Exempt from retention, or not."`
	All     bool           `query:"all" json:"all,omitempty" doc:"Confirms that an action with no other condition applies to everything."`
}

// DeadSelection is embedded in the body of an action on dead letters. Exactly one of IDs and Filter must be set.
type DeadSelection struct {
	Confirmed
	IDs    []tree.ID   `json:"ids,omitempty" minItems:"1" maxItems:"10000" minimum:"1" doc:"The dead letters, by job ID."`
	Filter *DeadFilter `json:"filter,omitempty" doc:"The dead letters that match every field. An alternative to ids."`
}
