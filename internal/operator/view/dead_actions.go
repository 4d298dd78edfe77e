package view

import (
	"maps"
	"strings"
	"time"

	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// Evaluation says how the filter of an action was evaluated.
type Evaluation struct {
	LeftOut

	AsOf time.Time `json:"as_of,omitzero"` // in the API, when the filter was evaluated
}

// Retry is the result of retrying dead letters, or its plan in a dry run.
type Retry struct {
	Evaluation
	Outlook

	DryRun  bool   `json:"dry_run"`
	Matched *int64 `json:"matched,omitempty"` // by the filter; nil: selected by ID
	More    bool   `json:"more"`              // the plan covers only some matches, which the API allows on request

	Entries  int `json:"entries"` // dead letters whose own retry restored a tree
	Trees    int `json:"trees"`
	Jobs     int `json:"jobs"`
	Waiting  int `json:"waiting"`
	Again    int `json:"again"`
	Stopped  int `json:"stopped"`
	Reopened int `json:"reopened"`
	Detached int `json:"detached"`
	Keys     int `json:"keys"`
	Left     int `json:"left"` // zero for a bulk operation, which does not count them

	Held      int                `json:"held"`     // restored jobs that stay held
	Released  int                `json:"released"` // live jobs whose holds were lifted
	TreesHeld int                `json:"trees_held"`
	HeldTrees []dlqtype.HeldTree `json:"held_trees"` // the largest few

	RunsWaiting      int       `json:"runs_waiting"`                 // scheduled runs that wait for another run of their schedule
	AlreadyRerun     int       `json:"already_rerun,omitempty"`      // trees that are restored by id although a later run supersedes them
	BesideFailureJob int       `json:"beside_failure_job,omitempty"` // trees that are restored while their failure job is in progress
	WaitingRuns      []tree.ID `json:"waiting_runs"`                 // the first few

	ScheduledRuns int         `json:"scheduled_runs,omitempty"` // the trees of the plan that run a period of a schedule
	Periods       []RunPeriod `json:"periods,omitempty"`        // the first 100, by schedule and period
	GivenUp       int         `json:"given_up,omitempty"`       // trees that are restored by id although their periods were given up

	Orphans       int                      `json:"orphans"` // entries refused because an ancestor has ended
	OrphanParents int                      `json:"orphan_parents"`
	OrphanGroups  []deadletter.OrphanGroup `json:"orphan_groups"` // the largest few

	Skipped       int               `json:"skipped"`        // superseded dead letters and their descendants, cancelled instead of restored
	Cancelled     int               `json:"cancelled"`      // jobs cancelled because a child or dependency that they require is missing or skipped
	Superseded    []dlqtype.HeldKey `json:"superseded"`     // the first few
	KeysCompleted int               `json:"keys_completed"` // dropped dedup keys with which a newer job has completed
	CompletedKeys []dlqtype.HeldKey `json:"completed_keys"` // the first few
	KeysUnknown   int               `json:"keys_unknown"`   // dropped dedup keys for which the history is too short to tell

	SupersededBy  string `json:"superseded_by,omitempty"`  // the field by which jobs were compared
	ValuesMissing int    `json:"values_missing,omitempty"` // restored jobs that have no value for it

	ProgressSampled    int `json:"progress_sampled,omitempty"`    // only this many were examined for the warnings later_run and further
	ProgressUnreadable int `json:"progress_unreadable,omitempty"` // examined, but with hidden or encrypted logs or checkpoints

	Finalizers []dlqtype.RepeatedFinalizer `json:"finalizers"` // the first few that run a second time

	KeysHeld   int               `json:"keys_held"`   // dropped dedup keys that newer jobs hold
	HeldKeys   []dlqtype.HeldKey `json:"held_keys"`   // the first few
	KeysShared int               `json:"keys_shared"` // restored jobs that had the same dedup key as another
	Sample     []tree.ID         `json:"sample"`      // some of the restored jobs

	Groups int `json:"groups"` // groups whose live jobs wait for the delayed ones

	InFlight int                       `json:"in_flight"` // jobs that repeat once-only work that may have happened
	HalfDone []dlqtype.InterruptedStep `json:"half_done"` // the first few

	TreesWithStalledKeys int               `json:"trees_with_stalled_keys,omitempty"` // restored trees that have been refusing inserts
	StalledKeys          []tree.StalledKey `json:"stalled_keys,omitempty"`            // a key of each of the first few

	FinalizersWithLaterRounds int                `json:"finalizers_with_later_rounds,omitempty"` // they get back a child of an earlier round
	LaterRounds               []tree.LaterRounds `json:"later_rounds,omitempty"`                 // of the first few

	Unselected *Unselected `json:"unselected,omitempty"` // in a plan that restores more than is selected

	FailureJobs *tree.FailurePreview `json:"failure_jobs,omitempty"` // of the trees that are cancelled for a missing child

	Canary *CanaryPlan `json:"canary,omitempty"` // in the plan of a retry with a canary

	RefusalSummary

	Shortfall string `json:"shortfall,omitempty"` // the selected work that it leaves undone; if set, it has failed

	Warnings []Warning `json:"warnings"` // the lines of the plan, each with its options

	Bulk *Bulk `json:"bulk,omitempty"` // the bulk operation, if one was started

	plan         deadletter.RestorePlan // after the retry, with its actual counts
	outlookIsSet bool                   // it no longer follows plan
	ofCanary     []tree.Finding
	localRuns    []string
	orphanAdvice []OrphanAdvice

	Lifts []storetype.Pause `json:"lifts,omitempty"` // the holds that a release lifts, by actor and reason, oldest first
}

// NewRetry returns the plan of a retry. matched is the number of dead letters that match its filter, or nil if they
// were selected by ID. SetResult or SetBulk adds the result.
func NewRetry(plan *deadletter.RestorePlan, matched *int64, dryRun bool) Retry {
	r := Retry{DryRun: dryRun, Matched: matched, plan: *plan}
	r.summarize()
	return r
}

// SetOutlook takes the findings from another plan, for a retry that starts without one of its own.
func (r *Retry) SetOutlook(plan *deadletter.RestorePlan) {
	r.Outlook = Outlook{plan.Findings(), plan.Releases()}
	r.outlookIsSet = true
}

// SetResult replaces the planned counts and refusals with the actual ones. The findings stay those of the plan.
func (r *Retry) SetResult(got *deadletter.Restored) {
	r.plan = deadletter.WithResult(r.plan, got)
	r.outlookIsSet = true
	r.summarize()
}

// SetBulk is [Retry.SetResult] for a bulk operation.
func (r *Retry) SetBulk(b bulk.Bulk) {
	s := b.Sums
	r.plan.Restored = deadletter.Restored{
		Entries: int(b.Entries), Trees: int(b.Trees), Jobs: int(b.Jobs), Waiting: int(s.Waiting), Again: int(s.Again), Stopped: int(s.Stopped),
		Reopened: int(s.Reopened), Detached: int(s.Detached), Keys: int(s.Keys), Held: int(s.Held), Released: int(s.Released),
		Skipped: int(s.Skipped), Cancelled: int(s.Cancelled), Refused: b.Refusals,
		AlreadyRerun: r.AlreadyRerun, GivenUp: r.GivenUp, BesideFailureJob: r.BesideFailureJob, // it does not count these
	}
	r.plan.RefusedBy = summarizeBulkRefusals(b).Refused
	r.Matched = &b.Matched
	r.Bulk = new(NewBulk(b))
	r.outlookIsSet = true
	r.summarize()
}

// summarize sets the fields that follow from the plan.
func (r *Retry) summarize() {
	p := &r.plan
	effects := deadletter.SideEffectsOf(p)
	*r = Retry{
		Evaluation: r.Evaluation, Outlook: r.Outlook, DryRun: r.DryRun, Matched: r.Matched, More: r.More, SupersededBy: r.SupersededBy,
		Unselected: r.Unselected, Canary: r.Canary, Bulk: r.Bulk,
		plan: r.plan, outlookIsSet: r.outlookIsSet, ofCanary: r.ofCanary, localRuns: r.localRuns, orphanAdvice: r.orphanAdvice,

		Entries: p.Entries, Trees: p.Trees, Jobs: p.Jobs, Waiting: p.Waiting, Again: p.Again, Stopped: p.Stopped, Reopened: p.Reopened,
		Detached: p.Detached, Keys: p.Keys, Left: p.Left, Held: p.Held, Released: p.Released, Skipped: p.Skipped, Cancelled: p.Cancelled,
		AlreadyRerun: p.AlreadyRerun, GivenUp: p.GivenUp, BesideFailureJob: p.BesideFailureJob, RefusalSummary: summarizeRefusals(p.Refused),
		Lifts: p.Lifts, TreesHeld: p.TreesHeld, HeldTrees: orEmpty(p.HeldTrees), Finalizers: orEmpty(p.Finalizers),
		Orphans: deadletter.CountOrphans(p), OrphanParents: p.OrphanParents, OrphanGroups: orEmpty(p.OrphanGroups),
		Superseded: orEmpty(p.Superseded), KeysCompleted: p.KeysCompleted, CompletedKeys: orEmpty(p.CompletedKeys), KeysUnknown: p.KeysUnknown,
		KeysHeld: p.KeysHeld, HeldKeys: orEmpty(p.HeldKeys), KeysShared: p.KeysShared, Sample: orEmpty(p.Sample),
		RunsWaiting: p.RunsWaiting, WaitingRuns: orEmpty(p.WaitingRuns), ScheduledRuns: effects.ScheduledRuns,
		Periods: List(effects.Periods, newRunPeriod), ProgressSampled: p.Differences.Sampled, ProgressUnreadable: p.Differences.Unreadable,
		Groups: p.Groups, InFlight: p.InFlight, HalfDone: orEmpty(p.HalfDone), FailureJobs: p.FailureJobs,
		ValuesMissing:        p.ValuesMissing,
		TreesWithStalledKeys: p.TreesWithStalledKeys, StalledKeys: p.StalledKeys,
		FinalizersWithLaterRounds: p.FinalizersWithLaterRounds, LaterRounds: p.LaterRounds,
	}
	maps.Copy(r.Refused, p.RefusedBy)
	r.correctRefusals(r.Refusals)
	r.Warnings = r.warnings()
	if r.Bulk != nil {
		r.Shortfall = r.Bulk.Shortfall
	} else {
		r.Shortfall = strings.Join(deadletter.TallyOf(p).Shortfalls(), "; ")
	}
	if !r.outlookIsSet {
		r.Outlook = Outlook{append(p.Findings(), r.ofCanary...), p.Releases()}
	}
}

// Delete is the result of deleting dead letters, or its plan in a dry run.
type Delete struct {
	Evaluation

	DryRun   bool  `json:"dry_run"`
	Matched  int64 `json:"matched"`       // before the delete
	Children int64 `json:"live_children"` // matches that are refused because they have live children
	Stalled  int64 `json:"stalled"`       // finalizers that wait for the matches
	Kept     int64 `json:"kept"`          // matches that are exempt from retention, and deleted anyway
	Orphans  int64 `json:"orphans"`       // dead letters below the matches that lose their parent
	AtLeast  bool  `json:"at_least"`      // not all matches were examined, so the last four counts are lower bounds
	Deleted  int   `json:"deleted"`
	Resumed  int   `json:"resumed"` // finalizers that became ready

	Protected int64 `json:"protected,omitempty"` // matches that are deleted although their queue requires an archive, or has a floor that they have not passed

	Requiring int64 `json:"requiring"` // jobs that require the matches, directly or not, and would be cancelled
	Cancelled int   `json:"cancelled"` // parents that were cancelled

	Affected deadletter.Affected `json:"affected,omitzero"` // as planned

	FailureJobs *tree.FailurePreview `json:"failure_jobs,omitempty"` // those that it starts
	Undos       int64                `json:"undos,omitempty"`        // undo jobs that can no longer complete without the matches

	Partial bool `json:"partial,omitempty"` // in a quick plan: matched is a lower bound

	RefusalSummary

	Bulk *Bulk `json:"bulk,omitempty"` // the bulk operation, if one was started

	Blocks *tree.Blocks `json:"blocks,omitempty"` // steps that wait for them through needs
}

// NewDelete returns the plan of a delete, given the refusals that are known in advance. SetResult or SetBulk adds the
// result.
func NewDelete(plan deadletter.DeletePlan, refused []deadletter.Refusal, dryRun bool) Delete {
	return Delete{
		DryRun: dryRun, Matched: plan.Matched, Children: plan.LiveChildren, Stalled: plan.Finalizers, Kept: plan.Kept,
		Requiring: plan.Cancelled, Orphans: plan.Orphans, AtLeast: plan.AtLeast, RefusalSummary: summarizeRefusals(refused),
		FailureJobs: plan.FailureJobs, Undos: plan.Undos, Affected: plan.Affected, Protected: plan.Protected,
	}
}

// SetResult records the result of a delete by ID.
func (d *Delete) SetResult(got *deadletter.Deleted) {
	d.Deleted, d.Resumed, d.Cancelled, d.RefusalSummary = got.Entries, got.Resumed, got.Cancelled, summarizeRefusals(got.Refused)
}

// SetBulk records the result of a bulk delete.
func (d *Delete) SetBulk(b bulk.Bulk) {
	d.Deleted, d.Resumed, d.Cancelled = int(b.Entries), int(b.Resumed), int(b.Sums.Cancelled)
	d.RefusalSummary, d.Bulk = summarizeBulkRefusals(b), new(NewBulk(b))
}

// Keep is the result of exempting dead letters from retention or of ending the exemption, or its plan in a dry run.
type Keep struct {
	Evaluation

	DryRun  bool   `json:"dry_run"`
	Matched *int64 `json:"matched,omitempty"` // the API counts them only for a dry run or max_matched
	Changed int    `json:"changed"`
	Expiry
	RefusalSummary
}

// NewKeep returns the plan of a keep or unkeep.
func NewKeep(expired deadletter.DeletePlan, refused []deadletter.Refusal, dryRun bool) Keep {
	return Keep{DryRun: dryRun, Expiry: NewExpiry(expired), RefusalSummary: summarizeRefusals(refused)}
}

// Expiry is what reapers may purge at once after a change.
type Expiry struct {
	Expired   int64 `json:"expired"`            // dead letters that are then past their retention and not exempt
	Stalled   int64 `json:"stalled"`            // finalizers that wait for them, and would run without them
	Requiring int64 `json:"requiring"`          // jobs that cannot run without them, and would be cancelled
	AtLeast   bool  `json:"at_least,omitempty"` // the counts of finalizers are lower bounds

	FailureJobs *tree.FailurePreview `json:"failure_jobs,omitempty"` // those that the purge starts
	Affected    deadletter.Affected  `json:"affected,omitzero"`      // by the purge
}

// NewExpiry returns the view of a planned purge.
func NewExpiry(p deadletter.DeletePlan) Expiry {
	return Expiry{p.Matched, p.Finalizers, p.Cancelled, p.AtLeast, p.FailureJobs, p.Affected}
}

// RefusalSummary describes the dead letters that an action was not applied to.
type RefusalSummary struct {
	Refused  map[deadletter.RefusedBecause]int `json:"refused"`  // counts by reason
	Refusals []Refusal                         `json:"refusals"` // the first few
}

// Total returns the number of refused dead letters.
func (s RefusalSummary) Total() (total int) {
	for _, n := range s.Refused {
		total += n
	}
	return total
}

// Refusal says why an action was not applied to a dead letter.
type Refusal struct {
	ID       tree.ID                   `json:"id"`
	Because  deadletter.RefusedBecause `json:"because"`
	Ancestor tree.ID                   `json:"ancestor,omitempty"`
	Sentence string                    `json:"sentence"`
	State    tree.State                `json:"-"` // set if the job exists but is not a dead letter, for front ends that link to it
}

// maxRefusals is the maximum number of refusals that a result lists.
const maxRefusals = 20

func summarizeRefusals(all []deadletter.Refusal) RefusalSummary {
	out := RefusalSummary{Refused: map[deadletter.RefusedBecause]int{}, Refusals: []Refusal{}}
	for _, r := range all {
		out.Refused[r.Because]++
		if len(out.Refusals) < maxRefusals {
			out.Refusals = append(out.Refusals, Refusal{r.ID, r.Because, r.Ancestor, r.String(), r.State})
		}
	}
	return out
}

// summarizeBulkRefusals takes the counts from the operation, which stores only its first refusals.
func summarizeBulkRefusals(b bulk.Bulk) RefusalSummary {
	out := summarizeRefusals(b.Refusals)
	clear(out.Refused)
	for because, n := range b.RefusedBy {
		out.Refused[because] = int(n)
	}
	return out
}
