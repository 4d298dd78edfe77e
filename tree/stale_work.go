package tree

import "time"

// StalledKey is a dedup key that a waiting job of a stalled tree holds. Until that job ends, every insert with the key is a duplicate.
// Duplicates are not recorded, so whether there were any is unknown. A retry finishes the tree with the results that it already has. A
// rerun with the option Replace frees the key and starts again, with the same args.
type StalledKey struct {
	Tree  ID        `json:"tree"`
	Job   ID        `json:"job"` // the holder
	Key   string    `json:"key"`
	Since time.Time `json:"since"` // when the tree stalled, or the holder was inserted if that was later
}

// LaterRounds are the children that a finalizer fanned out after it had gone on without a dead child. A retry of that child does not
// repeat them. That is right for further pages, but not for a job that was given a total.
type LaterRounds struct {
	Tree      ID  `json:"tree"`
	Finalizer ID  `json:"finalizer"`
	First     int `json:"first"` // the first round that is not repeated; a job's first children are round 1
	Last      int `json:"last"`
	RerunFrom ID  `json:"rerun_from"` // a rerun from this job repeats them
}
