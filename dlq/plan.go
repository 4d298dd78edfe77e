package dlq

import (
	"context"

	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/util/twin"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// Plan describes what a retry would do now. Counts cover the whole selection, and lists are bounded. Planning locks
// nothing, so the actual counts may differ.
type Plan struct {
	Retried           // what the retry would return, with at most [MaxEntries] refusals and roots
	Sample  []tree.ID `json:"sample"` // up to 10 of the dead letters that would be restored, by ascending id
	// HeldKeys lists up to 100 dedup keys that would be dropped and that newer live jobs hold, so both would run.
	HeldKeys []dlqtype.HeldKey `json:"held_keys"`
	KeysHeld int               `json:"keys_held"` // the total number of such keys
	// CompletedKeys lists up to 100 other dedup keys with which a job has completed since the dead letter died, as far as the history shows.
	CompletedKeys []dlqtype.HeldKey `json:"completed_keys"`
	KeysCompleted int               `json:"keys_completed"` // the total number of such keys
	// KeysUnknown counts other dedup keys with which a job may have completed, because the history since the dead letter died is not kept or may
	// have been purged. The option SkipSuperseded restores these dead letters.
	KeysUnknown int `json:"keys_unknown"`
	// KeysShared counts dead letters that had the same dedup key as another one to be restored. They would all run.
	KeysShared int `json:"keys_shared"`
	// Superseded lists up to 100 dead letters that would be cancelled for their own keys or values.
	Superseded []dlqtype.HeldKey `json:"superseded"`
	// ValuesMissing counts dead letters without children that would be restored because they have no value for SupersededBy.
	ValuesMissing int `json:"values_missing,omitempty"`
	// Differences says which of the selected dead letters may need other treatment than the rest.
	Differences Differences `json:"differences,omitzero"`
	// HalfDone lists up to 10 dead letters whose once-only work may have happened, and would be repeated.
	HalfDone []dlqtype.InterruptedStep `json:"half_done"`
	InFlight int                       `json:"in_flight"` // the total number of such dead letters
	// Groups counts the groups whose live jobs would wait for jobs postponed by the options Delay or Spread.
	Groups    int                `json:"groups"`
	HeldTrees []dlqtype.HeldTree `json:"held_trees"`      // the 100 trees with the most restored jobs that would stay held
	TreesHeld int                `json:"trees_held"`      // the total number of such trees
	Lifts     []storetype.Pause  `json:"lifts,omitempty"` // the holds that Release would lift, by actor and reason, oldest first
	// WaitingRuns lists the first 100 scheduled runs that would wait for another run of their schedule to end.
	WaitingRuns []tree.ID `json:"waiting_runs"`
	RunsWaiting int       `json:"runs_waiting"` // the total number of such runs
	// FailureJobs names the failure jobs of the trees that would be cancelled for a missing child, or nil.
	FailureJobs   *tree.FailurePreview `json:"failure_jobs,omitempty"`
	OrphanGroups  []OrphanGroup        `json:"orphan_groups"`  // the 100 parents with the most entries that would be refused as orphans
	OrphanParents int                  `json:"orphan_parents"` // the total number of such parents
	// Finalizers lists up to 10 of those counted in Stopped and Reopened, which would run a second time.
	Finalizers []dlqtype.RepeatedFinalizer `json:"finalizers"`
	RefusedBy  map[RefusedBecause]int      `json:"refused_by"` // all refusals, counted by reason
	// Unselected counts dead letters that would be restored with their trees, although they are not selected.
	Unselected int `json:"unselected"`
	// UnselectedIDs lists those, in no order, or a sample of 10,000. Pass them to [Letters.Causes] as a filter's IDs.
	UnselectedIDs []tree.ID `json:"unselected_ids"`
	Kept          int       `json:"kept"`         // those of Unselected that are exempt from retention
	KeptIDs       []tree.ID `json:"kept_ids"`     // the first 10 of them
	Rejected      int       `json:"rejected"`     // those of Unselected that are rejected signal steps
	RejectedIDs   []tree.ID `json:"rejected_ids"` // the first 10 of them
	// StalledKeys lists a dedup key of each of the first 10 stalled trees that have been refusing inserts.
	StalledKeys          []tree.StalledKey `json:"stalled_keys,omitempty"`
	TreesWithStalledKeys int               `json:"trees_with_stalled_keys,omitempty"` // the total number of such trees
	// LaterRounds lists, for up to 10 finalizers that get back a child of an earlier round, the rounds that would not be repeated, and the rerun that
	// would repeat them.
	LaterRounds               []tree.LaterRounds `json:"later_rounds,omitempty"`
	FinalizersWithLaterRounds int                `json:"finalizers_with_later_rounds,omitempty"` // the total number of such finalizers

	rest deadletter.RestorePlan // its unexported fields
}

// Findings returns all that the retry would do that its caller may not expect.
func (p *Plan) Findings() []tree.Finding { return p.internal().Findings() }

// Releases returns up to 1,000 steps of other runs that wait for the jobs, directly or not, and can start once those have completed.
func (p *Plan) Releases() []tree.StepRef { return p.internal().Releases() }

func newPlan(p *deadletter.RestorePlan) *Plan {
	out := twin.Of[*Plan](p)
	if out != nil {
		out.rest = twin.Rest(*p)
		out.Retried.rest = twin.Rest(p.Restored)
	}
	return out
}

func (p *Plan) internal() *deadletter.RestorePlan {
	out := p.rest
	out.Restored = p.Retried.rest
	twin.Copy(&out, *p)
	return &out
}

// Differences says which of the selected dead letters may need other treatment than the rest.
type Differences struct {
	// LaterRuns lists, for each schedule, the dead letters whose run was followed by a completed one with the same args. It is empty with the option
	// SupersededBy, which finds the outdated ones.
	LaterRuns []Split `json:"later_runs"`
	// Further lists dead letters that got further than others of their kind, by a checkpoint or a kind of log line.
	Further []Split `json:"further"`
	// Sampled, if not zero, says that only this many were examined, so a rare difference may have been missed.
	Sampled int `json:"sampled"`
	// Unreadable counts the examined dead letters whose logs or checkpoints are hidden or encrypted, and were not compared.
	Unreadable int `json:"unreadable"`
}

// Split divides a selection.
type Split struct {
	Reason string `json:"reason"` // what sets the first part apart, as a clause for people
	// Parts lists first the dead letters in question, and then the rest in up to two parts.
	Parts []dlqtype.SplitPart `json:"parts"`
	// Unevaluated counts dead letters that are in no part, because their data is hidden, encrypted or was not kept.
	Unevaluated int `json:"unevaluated"`
	// Sampled, if not zero, says that the counts cover only this many dead letters, and are lower bounds.
	Sampled int `json:"sampled"`
}

// OrphanGroup counts the entries that are refused because of one ended ancestor.
type OrphanGroup struct {
	ParentID tree.ID        `json:"parent_id"` // that ancestor, which is usually their parent
	RootID   tree.ID        `json:"root_id"`   // the tree
	Because  RefusedBecause `json:"because"`   // the reason, which says whether the ancestor can be reopened
	Entries  int            `json:"entries"`   // the number of entries
}

// Plan reports what [Letters.Retry] would do now. It writes nothing.
func (l *Letters) Plan(ctx context.Context, o Options, ids ...tree.ID) (*Plan, error) {
	plan, err := deadletter.Preview(ctx, l.db, ids, o.internal())
	return newPlan(plan), err
}
