package dlqtype

import (
	"time"

	"github.com/coppicehq/coppice/tree"
)

// Group summarizes the dead letters that share a queue, kind, reason and fingerprint.
type Group struct {
	Queue       string        `db:"queue"`       // that of every member
	Kind        string        `db:"kind"`        // likewise
	Reason      tree.Reason   `db:"reason"`      // why they died
	Fingerprint string        `db:"fingerprint"` // the [tree.Fingerprint] of their errors
	Count       int64         `db:"count"`       // the number of members
	First       time.Time     `db:"first"`       // when the first of them died
	Last        time.Time     `db:"last"`        // and the last
	FirstAge    time.Duration `db:"first_age"`   // the time since First, by the database clock
	LastAge     time.Duration `db:"last_age"`    // the time since Last
	Sample      tree.ID       `db:"sample"`      // an arbitrary member
	Error       string        `db:"error"`       // of Sample, if any, in at most [tree.MaxErrorBytes]
}

// CauseDetail describes the dead letters of a cause.
type CauseDetail struct {
	Examined int            // how many were read; zero if larger causes took all the work allowed, so that only a filter shows more
	Sampled  bool           // not all were read, so the counts in Deaths, Varies and Versions are estimates
	Deaths   []int64        // in each interval
	Varies   []VaryingPart  // at most eight; none for a hidden queue or for [tree.ReasonFailFast]
	Versions []VersionCount // largest first; none if no examined dead letter has a version
}

// VersionCount is how many dead letters of a cause had one version of the application in their last attempt.
type VersionCount struct {
	Version string // "": none was recorded
	Count   int64  // dead letters
}

// VaryingPart is a part of a cause's errors that has few distinct values. Each part divides the whole cause.
type VaryingPart struct {
	Name     string    // a word before it, such as a JSON key; may be empty
	Variants []Variant // largest first
	Other    int64     // dead letters with values that are too rare to list
}

// Variant is the dead letters of a cause that have one value of a [VaryingPart].
type Variant struct {
	ID       string  // selects exactly them in a dlq.Filter's Causes or ExcludeCauses, even if Count is an estimate
	Value    string  // in at most 500 bytes; "": their errors lack the part
	Count    int64   // dead letters
	Sample   tree.ID // a recent one of them
	Headline string  // of Sample
}

// RelatedCauses is a set of causes that the same jobs met in successive attempts, or a single cause.
type RelatedCauses struct {
	Causes      []string  // their IDs, largest first
	Headline    string    // what the errors of the largest have in common
	Count       int64     // dead letters
	Estimated   bool      // Count was extrapolated from a sample
	Kinds       []string  // those of the largest cause first
	First, Last time.Time // when the first and the last died
	Deaths      []int64   // in each interval
}
