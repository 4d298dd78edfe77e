package deadletter

import (
	"cmp"
	"slices"

	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// Bounds of what a plan lists.
const (
	planSample   = 10  // dead letters that would be restored, interrupted steps and finalizers
	planExamples = 100 // held trees, orphans' parents and dedup keys
)

// RestorePlan describes what a restore would do now, with the same counts as [Restored]. dlq.Plan documents the fields.
type RestorePlan struct {
	Restored
	Sample                    []tree.ID                   `json:"sample"`
	HeldKeys                  []dlqtype.HeldKey           `json:"held_keys"`
	KeysHeld                  int                         `json:"keys_held"`
	CompletedKeys             []dlqtype.HeldKey           `json:"completed_keys"`
	KeysCompleted             int                         `json:"keys_completed"`
	KeysUnknown               int                         `json:"keys_unknown"`
	KeysShared                int                         `json:"keys_shared"`
	Superseded                []dlqtype.HeldKey           `json:"superseded"`
	ValuesMissing             int                         `json:"values_missing,omitempty"`
	Differences               Differences                 `json:"differences,omitzero"`
	HalfDone                  []dlqtype.InterruptedStep   `json:"half_done"`
	InFlight                  int                         `json:"in_flight"`
	Groups                    int                         `json:"groups"`
	HeldTrees                 []dlqtype.HeldTree          `json:"held_trees"`
	TreesHeld                 int                         `json:"trees_held"`
	Lifts                     []storetype.Pause           `json:"lifts,omitempty"`
	WaitingRuns               []tree.ID                   `json:"waiting_runs"`
	RunsWaiting               int                         `json:"runs_waiting"`
	FailureJobs               *tree.FailurePreview        `json:"failure_jobs,omitempty"`
	OrphanGroups              []OrphanGroup               `json:"orphan_groups"`
	OrphanParents             int                         `json:"orphan_parents"`
	Finalizers                []dlqtype.RepeatedFinalizer `json:"finalizers"`
	RefusedBy                 map[RefusedBecause]int      `json:"refused_by"`
	Unselected                int                         `json:"unselected"`
	UnselectedIDs             []tree.ID                   `json:"unselected_ids"`
	Kept                      int                         `json:"kept"`
	KeptIDs                   []tree.ID                   `json:"kept_ids"`
	Rejected                  int                         `json:"rejected"`
	RejectedIDs               []tree.ID                   `json:"rejected_ids"`
	StalledKeys               []tree.StalledKey           `json:"stalled_keys,omitempty"`
	TreesWithStalledKeys      int                         `json:"trees_with_stalled_keys,omitempty"`
	LaterRounds               []tree.LaterRounds          `json:"later_rounds,omitempty"`
	FinalizersWithLaterRounds int                         `json:"finalizers_with_later_rounds,omitempty"`

	sideEffects SideEffects
}

// OrphanGroup counts the entries that are refused because of one ended ancestor, which is usually their parent. dlq.OrphanGroup
// documents the fields.
type OrphanGroup struct {
	ParentID tree.ID        `json:"parent_id"`
	RootID   tree.ID        `json:"root_id"`
	Because  RefusedBecause `json:"because"`
	Entries  int            `json:"entries"`
}

// trim sorts the lists and cuts them to their bounds.
func (p *RestorePlan) trim() {
	byID := func(a, b dlqtype.HeldKey) int { return cmp.Compare(a.ID, b.ID) }
	p.Sample = firstN(p.Sample, planSample, cmp.Compare)
	p.UnselectedIDs = sampleOf(p.UnselectedIDs, MaxFilterIDs)
	p.KeptIDs, p.RejectedIDs = firstN(p.KeptIDs, planSample, cmp.Compare), firstN(p.RejectedIDs, planSample, cmp.Compare)
	p.WaitingRuns = firstN(p.WaitingRuns, planExamples, cmp.Compare)
	p.HeldKeys = firstN(p.HeldKeys, planExamples, byID)
	p.CompletedKeys = firstN(p.CompletedKeys, planExamples, byID)
	p.Superseded = firstN(p.Superseded, planExamples, byID)
	p.HalfDone = firstN(p.HalfDone, planSample, func(a, b dlqtype.InterruptedStep) int { return cmp.Compare(a.ID, b.ID) })
	p.Finalizers = firstN(p.Finalizers, planSample, func(a, b dlqtype.RepeatedFinalizer) int { return cmp.Compare(a.ID, b.ID) })
	p.StalledKeys = firstN(p.StalledKeys, planSample, func(a, b tree.StalledKey) int { return cmp.Compare(a.Tree, b.Tree) })
	p.LaterRounds = firstN(p.LaterRounds, planSample, func(a, b tree.LaterRounds) int { return cmp.Compare(a.Finalizer, b.Finalizer) })
	p.HeldTrees = firstN(p.HeldTrees, planExamples, func(a, b dlqtype.HeldTree) int {
		return cmp.Or(b.Jobs-a.Jobs, cmp.Compare(a.RootID, b.RootID))
	})
	p.OrphanGroups = firstN(p.OrphanGroups, planExamples, func(a, b OrphanGroup) int {
		return cmp.Or(b.Entries-a.Entries, cmp.Compare(a.ParentID, b.ParentID))
	})
	p.Refused = FirstRefusals(p.Refused, MaxRestoreEntries)
	p.Roots = p.Roots[:min(len(p.Roots), MaxRestoreEntries)]
}

// firstN sorts values in place and returns the first n.
func firstN[T any](values []T, n int, compare func(a, b T) int) []T {
	slices.SortFunc(values, compare)
	return values[:min(len(values), n)]
}
