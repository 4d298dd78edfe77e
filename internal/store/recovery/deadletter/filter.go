package deadletter

import (
	"encoding/json"
	"reflect"
	"time"

	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// MaxFilterText is the longest text, in characters, that a filter looks for in errors.
const MaxFilterText = 512

// Limits of filters.
const (
	MaxFilterArgs = 8 << 10 // bytes of JSON that a filter looks for in args
	MaxFilterIDs  = 10_000  // ids that a filter names, and values in each of its other lists
)

// DeadFilter selects the dead letters that match every field that is set. dlq.Filter documents the fields.
type DeadFilter struct {
	IDs []tree.ID `json:"ids,omitzero"`

	Queue    string      `json:"queue,omitempty"`
	Kind     string      `json:"kind,omitempty"`
	Reason   tree.Reason `json:"reason,omitempty"`
	RootID   tree.ID     `json:"root_id,omitempty"`
	ParentID tree.ID     `json:"parent_id,omitempty"`

	Fingerprint string `json:"fingerprint,omitempty"`

	Causes        []string `json:"causes,omitzero"`
	ExcludeCauses []string `json:"exclude_causes,omitempty"`

	Orphans   bool            `json:"orphans,omitempty"`
	RootsOnly bool            `json:"roots_only,omitempty"`
	Text      string          `json:"text,omitempty"`
	Args      json.RawMessage `json:"args,omitempty"`
	Tags      []string        `json:"tags,omitempty"`

	Queues       []string      `json:"queues,omitzero"`
	Kinds        []string      `json:"kinds,omitzero"`
	Reasons      []tree.Reason `json:"reasons,omitzero"`
	Fingerprints []string      `json:"fingerprints,omitzero"`
	RootIDs      []tree.ID     `json:"root_ids,omitzero"`
	ParentIDs    []tree.ID     `json:"parent_ids,omitzero"`
	Subjects     []string      `json:"subjects,omitzero"`
	Origins      []string      `json:"origins,omitzero"`
	Impacts      []tree.Impact `json:"impacts,omitzero"`

	AllTexts []string          `json:"all_texts,omitempty"`
	AllArgs  []json.RawMessage `json:"all_args,omitempty"`

	Where []string `json:"where,omitempty"`

	FailedAfter  time.Time `json:"failed_after,omitzero"`
	FailedBefore time.Time `json:"failed_before,omitzero"`

	MinAttempts int `json:"min_attempts,omitempty"`
	MaxAttempts int `json:"max_attempts,omitempty"`

	Kept *bool `json:"kept,omitempty"`

	All bool `json:"all,omitempty"`

	causes, excludedCauses *resolvedCauses // set by Prepare

	pinned      *pinnedWhere // set when an operation begins
	unevaluated bool         // selects the jobs for which Where cannot be evaluated, instead of its matches

	dismissed     bool           // selects from dismissed_jobs
	overdue       bool           // only kept dead letters whose retention has expired
	notRestoredBy dlqtype.BulkID // excludes jobs last restored by this bulk operation; zero: none
	namedByBulk   dlqtype.BulkID // only jobs named by this bulk operation; zero: any
	storedByBulk  dlqtype.BulkID // only jobs that matched when this bulk operation started; zero: any
	firstMatches  []int64        // the same for a single call, ascending; only DeadIDs and matchingIDs apply it; nil: any
	excludedTrees []int64        // leaves out these trees
	extraTrees    []int64        // also includes these trees, recently detached from RootID or RootIDs

	treeRange *[2]int64 // only trees after the first, up to the second; ignored if the filter names trees or ids
}

// IsZero reports whether no field is set, not even All. Such a filter matches every dead letter and is easy to write by
// mistake, so bulk changes reject it.
func (f DeadFilter) IsZero() bool {
	if len(f.Tags) == 0 {
		f.Tags = nil
	}
	if len(f.ExcludeCauses) == 0 {
		f.ExcludeCauses = nil
	}
	if len(f.AllTexts) == 0 {
		f.AllTexts = nil
	}
	if len(f.AllArgs) == 0 {
		f.AllArgs = nil
	}
	if len(f.Where) == 0 {
		f.Where = nil
	}
	if f.FailedAfter.IsZero() {
		f.FailedAfter = time.Time{} // without a time zone
	}
	if f.FailedBefore.IsZero() {
		f.FailedBefore = time.Time{}
	}
	return reflect.ValueOf(f).IsZero()
}

// Follow extends a filter by tree to the trees that r detached, so that their remaining dead letters still match.
func (f *DeadFilter) Follow(r *Restored) {
	if f.byTree() {
		f.extraTrees = append(f.extraTrees, r.detachedTrees...)
	}
}

// byTree reports whether the filter names one or more trees.
func (f *DeadFilter) byTree() bool { return f.RootID != 0 || f.RootIDs != nil }

// byParent reports whether the filter names one or more parents.
func (f *DeadFilter) byParent() bool { return f.ParentID != 0 || f.ParentIDs != nil }

// setTrees replaces the filter's trees. Without roots, it matches any tree.
func (f *DeadFilter) setTrees(roots ...int64) {
	f.RootID, f.RootIDs, f.extraTrees = 0, nil, nil
	if len(roots) > 0 {
		f.RootID, f.extraTrees = tree.ID(roots[0]), roots[1:]
	}
}

// needsParentTree reports whether the filter has a parent whose tree is not known.
func (f *DeadFilter) needsParentTree() bool { return f.byParent() && !f.byTree() }

// narrow reports whether the filter names a tree or ids, which are always found through an index regardless of
// statistics. Other filters may match most of the table, so a sequential scan is allowed if no order is needed.
func (f *DeadFilter) narrow() bool { return f.byTree() || f.IDs != nil || f.treeRange != nil }

// byFingerprint reports whether the filter names one or more fingerprints, directly or through its causes.
func (f *DeadFilter) byFingerprint() bool {
	return f.Fingerprint != "" || f.Fingerprints != nil || f.causes != nil && !f.causes.hasPatterns()
}

// usesMutableFields reports whether a dead letter can stop matching the filter while it stays dead, by being edited,
// kept, detached, given its ancestors back or given another impact. A move does not count: one during a bulk step has the
// same result as one just after it.
func (f *DeadFilter) usesMutableFields() bool {
	return len(f.args()) > 0 || len(f.Tags) > 0 || f.Kept != nil || f.Orphans || f.byTree() || f.byParent() || f.Impacts != nil ||
		f.selection().Mutable()
}

// limitToBefore narrows a filter to what died before a moment.
func (f *DeadFilter) limitToBefore(at time.Time) {
	if f.FailedBefore.IsZero() || at.Before(f.FailedBefore) {
		f.FailedBefore = at
	}
}

// listedTrees returns RootIDs and the trees that were detached from them.
func (f *DeadFilter) listedTrees() []int64 { return append(pgdb.Bigints(f.RootIDs), f.extraTrees...) }

// texts returns every text that the error must contain.
func (f *DeadFilter) texts() []string { return append(pgdb.SliceOf(f.Text), f.AllTexts...) }

// args returns every JSON value that the args must contain.
func (f *DeadFilter) args() []json.RawMessage {
	if f.Args == nil {
		return f.AllArgs
	}
	return append([]json.RawMessage{f.Args}, f.AllArgs...)
}
