package view

import (
	"time"

	"github.com/coppicehq/coppice/internal/store/inspect/summary"
	"github.com/coppicehq/coppice/tree"
)

// Status is the summary of what needs an operator's attention. dlq.Status defines its counts.
type Status struct {
	At             time.Time `json:"at"`              // by the database's clock
	NeedsAttention bool      `json:"needs_attention"` // as for --exit-code; problems have their own

	MissingNodes []string `json:"missing_nodes,omitempty"` // nodes of a cluster that are down, and that nothing here covers

	DeadLetters     int64       `json:"dead_letters"`
	DeathsPerMinute StatusCount `json:"deaths_per_minute"` // dead letters from the last minute
	Causes          []DeadCause `json:"causes"`            // largest first
	MoreCauses      bool        `json:"more_causes"`       // smaller ones were omitted
	DiedAgain       []string    `json:"died_again"`        // the ids of the causes whose sample died after a retry

	SupersededTrees   []tree.ID        `json:"superseded_trees,omitempty"`   // the newest that have dead letters, and that a later run has replaced
	SupersededLetters int64            `json:"superseded_letters,omitempty"` // their dead letters, which a retry by filter leaves
	SupersededCauses  map[string]int64 `json:"superseded_causes,omitempty"`  // those dead letters by the id of their cause

	StalledTrees    StatusCount `json:"stalled_trees"`
	StalledSeconds  float64     `json:"stalled_seconds"` // the longest wait among them
	Orphans         StatusCount `json:"orphans"`
	OrphanTrees     StatusCount `json:"orphan_trees"`
	HeldTrees       StatusCount `json:"held_trees"`
	IncompleteTrees StatusCount `json:"incomplete_trees"` // completed without some children, in the last 24 hours
	IncompleteRoots []tree.ID   `json:"incomplete_roots"` // the newest ten of those
	WaitingSignals  StatusCount `json:"waiting_signals"`  // steps that wait for a signal

	PausedQueues []string          `json:"paused_queues"`
	PausedBy     map[string]string `json:"paused_by,omitempty"` // who paused each of them
	Workers      StatusWorkers     `json:"workers"`
	Bulks        []Bulk            `json:"bulks"` // unfinished, or stopped in the last 24 hours

	OverdueSchedules []string `json:"overdue_schedules"` // the first ten that no scheduler is running
	FailingSchedules []string `json:"failing_schedules"` // the first ten whose last tick failed
	PausedSchedules  []string `json:"paused_schedules"`  // the first ten
	MissingPeriods   int64    `json:"missing_periods"`   // of all schedules; problems name them

	Problems     []StatusProblem `json:"problems"`      // up to ten of each type
	MoreProblems bool            `json:"more_problems"` // some were omitted, or not all live jobs were examined

	ProblemGroups []ProblemGroup `json:"problem_groups"` // to show in place of the problems that are grouped
	MoreUngrouped bool           `json:"more_ungrouped"` // like more_problems, but ignores omitted problems that a group covers

	WaitingSteps int64 `json:"waiting_steps,omitempty"` // steps that wait for needs, which is no problem in itself

	Explained StatusExplained `json:"explained,omitzero"` // the part of these counts that problems describe
}

// StatusExplained counts what need not be shown beside the problems of a [Status].
type StatusExplained struct {
	DeadLetters  int64    `json:"dead_letters"`
	StalledTrees int64    `json:"stalled_trees"`
	WaitingSteps int64    `json:"waiting_steps"`
	Causes       []string `json:"causes,omitempty"` // the ids of those that have no other dead letters

	Shared map[string]int64 `json:"shared,omitempty"` // for each cause that has others too, by its id, how many the problems describe
}

func newStatusExplained(s *summary.Status) StatusExplained {
	e := summary.ExplainedOf(s)
	out := StatusExplained{DeadLetters: e.DeadLetters, StalledTrees: e.StalledTrees, WaitingSteps: e.WaitingSteps}
	shared := map[string]int64{}
	for _, c := range s.Causes {
		switch rest := e.Rest(c).Count; {
		case rest == 0:
			out.Causes = append(out.Causes, c.ID)
		case rest < c.Count:
			shared[c.ID] = c.Count - rest
		}
	}
	if len(shared) > 0 {
		out.Shared = shared
	}
	return out
}

// ProblemGroup says once what several problems of one type have in common. It also covers those that were omitted.
type ProblemGroup struct {
	Type           string   `json:"type"`
	NeedsAttention bool     `json:"needs_attention"`
	Text           string   `json:"text"`    // for people
	Command        []string `json:"command"` // the arguments of the coppice command to run next
	Names          []string `json:"names"`   // the first ten of its queues or schedules
	Count          int      `json:"count"`   // of its queues or schedules
	Rank           int      `json:"rank"`    // as for a problem
}

func newProblemGroup(g summary.Group) ProblemGroup {
	const named = 10
	return ProblemGroup{g.Type, g.NeedsAttention, g.Text(), g.Command, g.Names[:min(len(g.Names), named)], len(g.Names), summary.Rank(g.Type, g.NeedsAttention)}
}

// StatusProblem is something that keeps jobs from finishing, or is about to remove dead letters.
type StatusProblem struct {
	// Type is no_worker, unhandled_kind, encrypted_condition, held_jobs, open_jobs, backlog, blocked_schedule, no_scheduler, missing_periods,
	// failed_reload, wrong_file, different_files, lost_pause, undeclared_pipeline, blocked_steps, unmet_need, outdated_steps, slow_step, purge,
	// purged_children, dropped_ticks, stalled_key, undecided, possibly_outdated, no_archive, postponed_purge or uneven_settings.
	Type           string   `json:"type"`
	NeedsAttention bool     `json:"needs_attention"`   // false while it may well pass by itself
	Text           string   `json:"text"`              // for people
	Command        []string `json:"command"`           // the arguments of the coppice command to run next
	Grouped        bool     `json:"grouped,omitempty"` // one of problem_groups covers it
	Repeats        bool     `json:"repeats,omitempty"` // another problem says the same, and more
	Rank           int      `json:"rank"`              // lower for the more urgent ones; only the order is meaningful

	Summary  string        `json:"summary,omitempty"`  // the text of a problem with needs, without the commands that it quotes
	Period   string        `json:"period,omitempty"`   // the first that it concerns
	Error    string        `json:"error,omitempty"`    // the headline of the error of its failed runs, if they have only one
	Remedies []tree.Remedy `json:"remedies,omitempty"` // the action of command, and then any other, where they are known as data
	Also     []string      `json:"also,omitempty"`     // the texts of problems that repeat it, but add something

	Queue    string  `json:"queue,omitempty"`
	Kind     string  `json:"kind,omitempty"`
	Limit    string  `json:"limit,omitempty"` // the key
	Schedule string  `json:"schedule,omitempty"`
	Job      tree.ID `json:"job,omitempty"`  // one of its jobs, or the run that blocks a schedule
	Tree     tree.ID `json:"tree,omitempty"` // of that job

	Count        StatusCount `json:"count"`                   // jobs, dead letters, ticks, periods or workers
	Cause        string      `json:"cause,omitempty"`         // of a backlog: limit, queue_limit, tree_limit, group, circuit, start or workers; or why a need is not met
	WaitSeconds  float64     `json:"wait_seconds,omitempty"`  // the longest so far
	DrainSeconds float64     `json:"drain_seconds,omitempty"` // estimated, without new jobs
	PurgeAt      *time.Time  `json:"purge_at,omitempty"`      // when the first dead letter expires
	Finalizers   []tree.ID   `json:"finalizers,omitempty"`    // the first ten that the purge resumes
	Change       *AuditRow   `json:"change,omitempty"`        // the last related one, if the caller may read the audit log
	OtherHolds   []AuditRow  `json:"other_holds,omitempty"`   // recent ones by other people, or for other reasons

	Workers []tree.WorkerID `json:"workers,omitempty"` // whose reload failed, or that have an older file; not for a caller with some queues
	Errors  []string        `json:"errors,omitempty"`  // of that reload, likewise
}

// NewStatusProblem returns the view of a problem.
func NewStatusProblem(p summary.Problem) StatusProblem {
	out := StatusProblem{
		Type: p.Type, NeedsAttention: p.NeedsAttention, Text: p.Text, Command: p.Command,
		Queue: p.Queue, Kind: p.Kind, Limit: p.Limit, Schedule: p.Schedule, Job: p.Job, Tree: p.Tree,
		Count: StatusCount(p.Count), Cause: p.Cause, WaitSeconds: p.Wait.Seconds(), DrainSeconds: p.Drain.Seconds(),
		PurgeAt: p.PurgeAt, Finalizers: p.Finalizers, Workers: p.Workers, Errors: p.Errors,
	}
	d := summary.DetailsOf(p)
	out.Summary = d.Summary
	out.Error = d.Error
	out.Remedies = d.Remedies
	out.Repeats = d.Repeats
	out.Also = d.Also
	out.Rank = summary.Rank(p.Type, p.NeedsAttention)
	if len(d.Periods) > 0 {
		out.Period = d.Periods[0]
	}
	if c := p.Change; c != nil {
		out.Change = &AuditRow{c.ID, c.At, c.Action, c.RootID, c.JobID, c.Queue, c.Actor, c.Reason, c.Detail, summarizeAudit(c.Action, c.Detail)}
	}
	for _, c := range p.OtherHolds {
		out.OtherHolds = append(out.OtherHolds, AuditRow{c.ID, c.At, c.Action, c.RootID, c.JobID, c.Queue, c.Actor, c.Reason, c.Detail, ""})
	}
	return out
}

// StatusCount is a count that examines a limited number of rows.
type StatusCount struct {
	N       int64 `json:"count"`
	AtLeast bool  `json:"at_least"` // the true number may be higher
}

// StatusWorkers counts workers by the state of their leases.
type StatusWorkers struct {
	Live     int `json:"live"`
	Stopping int `json:"stopping"`
	Expired  int `json:"expired"`
}

// NewStatus returns the view of a status.
func NewStatus(s *summary.Status) Status {
	groups, incomplete := summary.GroupProblems(s)
	problems := List(s.Problems, NewStatusProblem)
	for i, p := range s.Problems {
		problems[i].Grouped = groups.Covers(p)
	}
	return Status{
		At: s.At, NeedsAttention: s.NeedsAttention(),
		DeadLetters: s.DeadLetters, DeathsPerMinute: StatusCount(s.DeathsPerMinute),
		Causes: listCauses(s.Causes, NewDeadCause), MoreCauses: s.MoreCauses, DiedAgain: orEmpty(s.DiedAgain),
		SupersededTrees: s.SupersededTrees, SupersededLetters: s.SupersededLetters, SupersededCauses: s.SupersededCauses,
		StalledTrees: StatusCount(s.StalledTrees), StalledSeconds: s.StalledFor.Seconds(),
		Orphans: StatusCount(s.Orphans), OrphanTrees: StatusCount(s.OrphanTrees), HeldTrees: StatusCount(s.HeldTrees),
		IncompleteTrees: StatusCount(s.IncompleteTrees), IncompleteRoots: orEmpty(s.IncompleteRoots), WaitingSignals: StatusCount(s.WaitingSignals),
		PausedQueues: orEmpty(s.PausedQueues), PausedBy: s.PausedBy, Workers: StatusWorkers(s.Workers), Bulks: List(s.Bulks, NewBulk),
		OverdueSchedules: orEmpty(s.OverdueSchedules), FailingSchedules: orEmpty(s.FailingSchedules),
		PausedSchedules: orEmpty(s.PausedSchedules), MissingPeriods: s.MissingPeriods, WaitingSteps: s.WaitingSteps,
		Problems: problems, MoreProblems: s.MoreProblems, ProblemGroups: List(groups, newProblemGroup), MoreUngrouped: incomplete,
		Explained: newStatusExplained(s),
	}
}
