package tree

import "time"

// StepRef names a step of a schedule's run, or the whole run.
type StepRef struct {
	Schedule string `json:"schedule" doc:"Outside the caller's queues, it is (hidden), and the other fields are empty."`
	Period   string `json:"period,omitempty" doc:"The value of the schedule's date or time param, or else the tick."`
	Step     string `json:"step,omitempty" doc:"Empty for the whole run."`
	Job      ID     `json:"job,omitempty" doc:"Its job in the period's current run, if it has one."`
	Tree     ID     `json:"tree,omitempty" doc:"The root of that run."`
}

// String returns a text such as "orders:load for 2026-03-02".
func (r StepRef) String() string {
	text := r.Schedule
	if r.Step != "" {
		text += ":" + r.Step
	}
	if r.Period != "" {
		text += " for " + r.Period
	}
	return text
}

// StepNeeds says what a step needs from other runs, why it waits, and what waits for it.
type StepNeeds struct {
	StepRef

	Needs     []NeededStep `json:"needs,omitempty" doc:"Up to 20, in the order outdated, waiting, waived, met."`
	MoreNeeds int          `json:"more_needs,omitempty" doc:"How many are not listed."`
	Cause     *NeedCause   `json:"cause,omitempty" doc:"Set if it waits for a need, or for a sibling that does."`
	Outdated  bool         `json:"outdated,omitempty" doc:"A step that it needed has run again since. That is the first of its needs."`
	Repair    []string     `json:"repair,omitempty" doc:"The arguments of the coppice command that repeats an outdated step."`
	Remedy    Remedy       `json:"remedy,omitzero" doc:"The action of repair. If that would repeat once-only work, the acceptance of that work."`
	Blocks    *Blocks      `json:"blocks,omitempty" doc:"The steps that wait for it, directly or not, if some are in other runs."`
}

// NeededStep is one period of a need.
type NeededStep struct {
	StepRef

	State  string  `json:"state" doc:"It is waiting, met, waived or outdated."`
	Waived *Waived `json:"waived,omitempty" doc:"Set if an operator has waived it, or has accepted that the step is outdated."`
}

// Waived is an operator's decision that a step can do without a need.
type Waived struct {
	By     string    `json:"by" doc:"The operator."`
	At     time.Time `json:"at" doc:"The time of the decision."`
	Reason string    `json:"reason" doc:"The operator's reason."`
}

// NeedCause is the first cause of a step's wait. Of several, it is the one that most needs an operator. Its Job may be a descendant
// of the step that it names, such as a dead row.
//
// Because is dead, missing, held, paused, paused_queue, no_worker, no_scheduler, signal, hidden, repeat, not_due, queued, running or
// releasing. With Never, it is cycle, unknown_schedule, removed, unknown_step, no_period, given_up, dismissed, cancelled, outdated
// or paused_tick.
type NeedCause struct {
	StepRef

	Because  string    `json:"because" doc:"A stable word, such as dead, missing, signal, not_due, running or given_up."`
	Never    bool      `json:"never,omitempty" doc:"Neither waiting nor a retry of all dead letters will meet the need."`
	Text     string    `json:"text" doc:"For people."`
	Command  []string  `json:"command,omitempty" doc:"The arguments of the coppice command that resolves it, or says more."`
	Waive    []string  `json:"waive,omitempty" doc:"With never: the arguments of the coppice command that waives it."`
	Remedies []Remedy  `json:"remedies,omitempty" doc:"The actions of command and waive, as far as they change something."`
	Chain    []StepRef `json:"chain" doc:"From what the step waits for to the cause. Of more than 20, the first and the last ten."`
	Omitted  int       `json:"omitted,omitempty" doc:"How many are left out in the middle of the chain."`
}

// Blocks counts steps that wait.
type Blocks struct {
	Steps     int      `json:"steps" doc:"A step counts once for each run."`
	Runs      int      `json:"runs" doc:"The runs of those steps."`
	Pipelines int      `json:"pipelines" doc:"The schedules of those runs."`
	AtLeast   bool     `json:"at_least,omitempty" doc:"Too many steps wait to examine all."`
	Names     []string `json:"names" doc:"The first ten of the schedules."`
	Text      string   `json:"text" doc:"The counts, for people."`
}

// ScheduleNeed is a need in the definition of a schedule.
type ScheduleNeed struct {
	Schedule      string `json:"schedule" doc:"The schedule that declares it."`
	Step          string `json:"step" doc:"The step that has the need."`
	NeedsSchedule string `json:"needs_schedule" doc:"The schedule that it needs."`
	NeedsStep     string `json:"needs_step,omitempty" doc:"Empty for the whole run."`
	Previous      bool   `json:"previous,omitempty" doc:"The step needs itself, for the period before."`
	From          string `json:"from,omitempty" doc:"The offset of the first period."`
	To            string `json:"to,omitempty" doc:"The offset of the last period."`
	Unknown       bool   `json:"unknown,omitempty" doc:"The schedule or step that it needs does not exist, or was removed."`
	Latest        bool   `json:"latest,omitempty" doc:"It needs the period of the last tick at or before the run's own."`
	Next          string `json:"next,omitempty" doc:"What the next run waits for, with real dates, for people."`
	Warning       string `json:"warning,omitempty" doc:"Why it probably covers other periods than were meant, and a remedy."`
}
