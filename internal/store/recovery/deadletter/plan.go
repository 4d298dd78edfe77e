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

// RestorePlan describes what a restore would do now, with the same counts as [Restored]. Counts cover the whole
// selection, and lists are bounded. Planning writes and locks nothing, so concurrent changes may make the actual counts
// differ.
type RestorePlan struct {
	Restored
	// Sample lists up to 10 of the dead letters that would be restored, by ascending id.
	Sample []tree.ID `json:"sample"`
	// HeldKeys lists up to 100 dedup keys that would be dropped and that newer live jobs hold, so both jobs would run.
	// KeysHeld is their total number.
	HeldKeys []dlqtype.HeldKey `json:"held_keys"`
	KeysHeld int               `json:"keys_held"`
	// CompletedKeys lists up to 100 other dedup keys with which a job has completed since the dead letter died, as far
	// as the history shows. KeysCompleted is their total number.
	CompletedKeys []dlqtype.HeldKey `json:"completed_keys"`
	KeysCompleted int               `json:"keys_completed"`
	// KeysUnknown counts the other dedup keys with which a job may have completed since the dead letter died, because the
	// history of that time is not kept or may have been purged. SkipSuperseded restores these dead letters.
	KeysUnknown int `json:"keys_unknown"`
	// KeysShared counts the dead letters to be restored that had the same dedup key as another of them, such as those
	// of an hourly job that kept dying. They would all run concurrently.
	KeysShared int `json:"keys_shared"`
	// Superseded lists up to 100 dead letters that would be cancelled for their own keys or values.
	Superseded []dlqtype.HeldKey `json:"superseded"`
	// ValuesMissing counts the dead letters without children that would be restored because they have no value for SupersededBy.
	ValuesMissing int `json:"values_missing,omitempty"`
	// ValuesUnknown counts those that would be restored although a newer job may have their value: it may be hidden, encrypted or
	// gone from the history.
	ValuesUnknown int `json:"values_unknown,omitempty"`
	// Differences says which of the selected dead letters may need other treatment than the rest. See [FindDifferences].
	Differences Differences `json:"differences,omitzero"`
	// HalfDone lists up to 10 dead letters to be restored whose once-only work may have happened, and would be
	// repeated. InFlight is their total number.
	HalfDone []dlqtype.InterruptedStep `json:"half_done"`
	InFlight int                       `json:"in_flight"`
	// Groups counts the groups whose live jobs would wait for jobs postponed by Delay or Spread. A restored job keeps
	// its position in its group, which is ordered by id.
	Groups int `json:"groups"`
	// HeldTrees lists the 100 trees with the most restored jobs that would stay held. TreesHeld is their total number.
	HeldTrees []dlqtype.HeldTree `json:"held_trees"`
	TreesHeld int                `json:"trees_held"`
	// Lifts lists the holds that Release would lift, by actor and reason, oldest first.
	Lifts []storetype.Pause `json:"lifts,omitempty"`
	// WaitingRuns lists the first 100 scheduled runs that would wait for another run of their schedule to end. RunsWaiting
	// is their total number.
	WaitingRuns []tree.ID `json:"waiting_runs"`
	RunsWaiting int       `json:"runs_waiting"`
	// FailureJobs names the failure jobs of the trees that would be cancelled for a missing child. Nil means none.
	FailureJobs *tree.FailurePreview `json:"failure_jobs,omitempty"`
	// OrphanGroups lists the 100 parents with the most entries that would be refused as orphans. OrphanParents is their
	// total number.
	OrphanGroups  []OrphanGroup `json:"orphan_groups"`
	OrphanParents int           `json:"orphan_parents"`
	// Finalizers lists up to 10 of the finalizers counted in Stopped and Reopened, which would run a second time.
	Finalizers []dlqtype.RepeatedFinalizer `json:"finalizers"`
	// RefusedBy counts all refusals by reason. Refused lists at most MaxRestoreEntries of them.
	RefusedBy map[RefusedBecause]int `json:"refused_by"`
	// Unselected counts the dead letters that would be restored without being selected. dlq.Plan documents the other fields.
	Unselected    int       `json:"unselected"`
	UnselectedIDs []tree.ID `json:"unselected_ids"`
	Kept          int       `json:"kept"`
	KeptIDs       []tree.ID `json:"kept_ids"`
	Rejected      int       `json:"rejected"`
	RejectedIDs   []tree.ID `json:"rejected_ids"`
	// Unkept counts the kept dead letters to be restored, selected or not. A restore ends their exemption from retention.
	Unkept int `json:"unkept,omitempty"`
	// StalledKeys lists a key of each of the first 10 trees that have been refusing inserts. TreesWithStalledKeys is their total number.
	StalledKeys          []tree.StalledKey `json:"stalled_keys,omitempty"`
	TreesWithStalledKeys int               `json:"trees_with_stalled_keys,omitempty"`
	// LaterRounds lists the rounds that would not be repeated, for up to 10 finalizers. FinalizersWithLaterRounds is their total number.
	LaterRounds               []tree.LaterRounds `json:"later_rounds,omitempty"`
	FinalizersWithLaterRounds int                `json:"finalizers_with_later_rounds,omitempty"`

	sideEffects SideEffects
}

// OrphanGroup counts the entries that are refused because of one ended ancestor, which is usually their parent.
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
