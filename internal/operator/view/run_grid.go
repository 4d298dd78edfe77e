package view

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"time"

	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/inspect/runs"
	"github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// RunGrid is a page of the runs of a pipeline or a schedule, by step.
type RunGrid struct {
	Schedule string    `json:"schedule,omitempty"` // whose ticks it includes
	Steps    []string  `json:"steps"`              // the columns: keys, or kinds where children have no keys or very many
	Runs     []GridRun `json:"runs"`               // the latest tick first; reruns follow the run that they repeat
	Next     string    `json:"next"`               // cursor of the next page; "" on the last page
	// Truncated says that the search for runs that the schedule does not record stopped before the oldest tree.
	Truncated bool `json:"truncated,omitempty"`

	Zone        string `json:"zone,omitempty"`         // of the schedule, in which to show the times
	PeriodParam string `json:"period_param,omitempty"` // the date or time param whose values are the periods
}

// GridRun is a row of a [RunGrid]. A run that no schedule started has the ID 0 and the cause insert or local, and counts as
// scheduled for the time of its insert. A row that only the record of a period provides has the ID 0 too.
type GridRun struct {
	ScheduleRun
	RunLabel
	Rerun    bool       `json:"rerun,omitempty"`
	Expired  bool       `json:"expired,omitempty"` // its root has left the history
	Seconds  *float64   `json:"seconds,omitempty"` // from its insert to its end, or until now if it is running
	Cells    []GridCell `json:"cells"`
	Unlisted int        `json:"unlisted"` // children without a cell, because they are too many or have left the history
	// Versions are those of the application that ran its root, its steps and the first rows of each step.
	Versions []string `json:"versions,omitempty"`

	Period  string   `json:"period,omitempty"`   // the value of the grid's period_param
	Periods string   `json:"periods,omitempty"`  // for ticks that did not run and have no period: their value, or a range such as 2026-03-05..2026-03-07
	Missing bool     `json:"missing,omitempty"`  // of the period; only in the row of its current run or skipped tick
	GivenUp *GivenUp `json:"given_up,omitempty"` // likewise
	Partial bool     `json:"partial,omitempty"`  // it completed without some of its jobs

	Outdated int `json:"outdated,omitempty"` // steps whose needs have run again since

	PossiblyOutdated int `json:"possibly_outdated,omitempty"` // steps whose needs may have run again, as in a trigger with other params
	Waived           int `json:"waived,omitempty"`            // steps that do without a need
}

// StepStatus is how far a step has got.
type StepStatus struct {
	Job tree.ID `json:"job"`
	// State is that of a job, or blocked (by dependencies), stalled (by a dead letter below it), held, skipped or reused (by a rerun).
	State     string   `json:"state"`
	Seconds   *float64 `json:"seconds,omitempty"`   // how long its last attempt ran, or all its rows
	Rows      int      `json:"rows,omitempty"`      // its children, or the jobs that share its column
	Completed int      `json:"completed,omitempty"` // of the rows
	Failed    int      `json:"failed,omitempty"`    // of the rows
	Expired   bool     `json:"expired,omitempty"`   // it has left the history
	Operator  string   `json:"operator,omitempty"`  // what an operator did to it: completed, dismissed or skipped
	Optional  bool     `json:"optional,omitempty"`  // its run goes on if it dies
}

// GridCell is one step of a [GridRun]. If several jobs share it, it names the one that most needs attention.
type GridCell struct {
	Step int `json:"step"` // an index into the grid's steps
	StepStatus

	Needs *tree.StepNeeds `json:"needs,omitempty"` // if it waits for a need, is outdated or has a waiver; with up to three needs

	// Numbers has the first eight numeric fields of a result of up to 2,000 bytes. A result that is a number has the name "".
	Numbers map[string]float64 `json:"numbers,omitempty"`
}

// numbersIn returns the numbers at the top of a result. An encrypted one has none.
func numbersIn(result string) map[string]float64 {
	const most = 8
	var value any
	if json.Unmarshal([]byte(result), &value) != nil {
		return nil
	}
	fields, isObject := value.(map[string]any)
	if !isObject {
		fields = map[string]any{"": value}
	}
	var numbers map[string]float64
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		if n, ok := fields[name].(float64); ok && len(numbers) < most {
			if numbers == nil {
				numbers = map[string]float64{}
			}
			numbers[name] = n
		}
	}
	return numbers
}

// NewRunGrid returns the view of a page of runs. If not all nodes have answered, a tree that was not found may still exist.
func NewRunGrid(page []runs.Run, now time.Time, allNodes bool) RunGrid {
	columns, cells := runs.Arrange(page)
	out := RunGrid{Steps: orEmpty(columns), Runs: []GridRun{}}
	for i, r := range page {
		row := GridRun{ScheduleRun: NewScheduleRun(r.Run), RunLabel: RunLabel{r.Label}, Rerun: r.Rerun, Cells: []GridCell{}}
		row.Versions = r.Versions()
		row.addPeriod(r)
		if r.Root != nil {
			end := r.Root.EndedAt
			if r.State == schedule.RunRunning {
				end = &now
			}
			row.Seconds, row.Unlisted = secondsBetween(&r.Root.CreatedAt, end), r.Root.Children
		} else if r.Tree() != 0 && allNodes {
			row.Expired, row.Explanation = true, explainRun(scheduletype.Run{State: schedule.RunEnded})
		}
		for _, c := range cells[i] {
			cell := GridCell{Step: c.Column, StepStatus: newStepStatus(c.Step, now)}
			if c.Jobs == 1 {
				cell.Numbers = numbersIn(c.Result)
			}
			row.Cells = append(row.Cells, cell)
			row.Unlisted = max(row.Unlisted-c.Jobs, 0)
		}
		out.Runs = append(out.Runs, row)
	}
	return out
}

// addPeriod adds what the record of a run's period knows.
func (row *GridRun) addPeriod(r runs.Run) {
	row.Period = r.Period
	row.Periods = r.Periods
	if t := r.Recorded; t != nil {
		row.Partial = t.Partial
		row.Seconds = secondsBetween(orNil(t.StartedAt), orNil(t.EndedAt))
		row.Unlisted = len(r.Steps)
	}
	if p := r.Current; p != nil {
		row.Missing = p.Missing
		if !p.GivenUpAt.IsZero() {
			row.GivenUp = &GivenUp{p.GivenUpBy, p.GivenUpAt, p.GivenUpWhy}
		}
	}
}

func newStepStatus(s runs.Step, now time.Time) StepStatus {
	out := StepStatus{Job: s.ID, State: s.State, Rows: s.Rows, Completed: s.Completed, Failed: s.Failed, Expired: s.CreatedAt == nil}
	out.Operator = s.Operator
	out.Optional = s.Optional
	if s.State != "reused" {
		out.Seconds = secondsBetween(s.StartedAt, s.Until(now))
	}
	return out
}

func secondsBetween(start, end *time.Time) *float64 {
	if start == nil || end == nil {
		return nil
	}
	return new(max(end.Sub(*start), 0).Seconds())
}

// RunTimeline says when the steps of a run waited and ran.
type RunTimeline struct {
	CreatedAt time.Time      `json:"created_at"`
	Now       time.Time      `json:"now"` // by the database's clock
	Steps     []TimelineStep `json:"steps"`
	Unlisted  int            `json:"unlisted,omitempty"` // further steps, which are too many or have left the history
	Path      LongestPath    `json:"longest_path"`
}

// LongestPath sums up the chain of dependencies that has determined the length of a run.
type LongestPath struct {
	Steps          int     `json:"steps"`
	RunningSeconds float64 `json:"running_seconds"`
	WaitingSeconds float64 `json:"waiting_seconds"` // for a worker, a signal or the last attempt
}

// TimelineStep is one step of a [RunTimeline].
type TimelineStep struct {
	Name string `json:"name"`
	StepStatus
	ReadyAt   *time.Time `json:"ready_at"`   // when its last dependency ended, or else when it was inserted
	StartedAt *time.Time `json:"started_at"` // of its last attempt, or of its first rows
	EndedAt   *time.Time `json:"ended_at"`
	OnPath    bool       `json:"on_longest_path,omitempty"`
}

// ReadTimeline reads the timeline of a job's children. The error matches store.ErrNotFound if the job does not exist.
func ReadTimeline(ctx context.Context, st *store.Store, id tree.ID) (RunTimeline, error) {
	job, err := st.Job(ctx, id)
	if err != nil {
		return RunTimeline{}, err
	}
	now := job.CreatedAt.Add(job.Age)
	t, err := runs.ReadTimeline(ctx, pgdb.Of(st), job, now)
	return RunTimeline{
		CreatedAt: job.CreatedAt, Now: now, Unlisted: max(job.Pending+job.Completed+job.Dead+job.Cancelled-len(t.Spans), 0),
		Path: LongestPath{t.PathSteps, t.PathRunning.Seconds(), t.PathWaiting.Seconds()},
		Steps: List(t.Spans, func(s *runs.Span) TimelineStep {
			return TimelineStep{s.Name(), newStepStatus(s.Step, now), s.ReadyAt, s.StartedAt, s.EndedAt, s.OnPath}
		}),
	}, err
}
