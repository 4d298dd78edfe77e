package dlqtype

import "github.com/coppicehq/coppice/tree"

// SplitPart is the dead letters of a selection that also meet some conditions.
type SplitPart struct {
	Where []string `json:"where"` // the conditions to add to the Where of the dlq.Filter
	Count int      `json:"count"` // the dead letters that it then selects
}

// HeldKey is a dedup key that a dead letter once held and a newer job has taken.
type HeldKey struct {
	ID  tree.ID `json:"id"`  // the dead letter
	Key string  `json:"key"` // the dedup key, or FIELD=VALUE for the option SupersededBy
	By  tree.ID `json:"by"`  // the newer job
}

// HeldTree is a tree in which restored jobs would be held.
type HeldTree struct {
	RootID tree.ID `json:"root_id"` // the tree
	Jobs   int     `json:"jobs"`    // the restored jobs that would be held
}

// InterruptedStep is a dead letter that died during one or more once-only effects.
type InterruptedStep struct {
	ID   tree.ID `json:"id"`   // the dead letter
	Step string  `json:"step"` // the effects' names, joined by ", "
}

// RepeatedFinalizer is a finalizer that a retry makes run a second time.
type RepeatedFinalizer struct {
	ID     tree.ID    `json:"id"`      // the finalizer
	RootID tree.ID    `json:"root_id"` // its tree
	State  tree.State `json:"state"`   // running or completed
}

// DeletePlan describes what deleting all matches of a filter would do now.
type DeletePlan struct {
	Matched      int64 // the dead letters that match
	LiveChildren int64 // matches that would be refused because they have live children
	Finalizers   int64 // live finalizers stalled by matches; they proceed once nothing else blocks them
	Cancelled    int64 // live jobs that would be cancelled, because they require a match or one another
	Kept         int64 // matches that would be deleted although exempt from retention
	Protected    int64 // matches that would be deleted although their queue requires an archive, or has a floor that they have not passed
	Orphans      int64 // remaining dead letters whose parents would be deleted
	AtLeast      bool  // only 100,000 matches were examined: counts may be higher, and Orphans also lower

	FailureJobs *tree.FailurePreview // the failure jobs of the trees that would be cancelled, or nil
	Undos       int64                // undo jobs that could no longer complete, because they or jobs below them would be deleted
}
