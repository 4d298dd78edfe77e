package runs

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/internal/util/cron"
	"github.com/coppicehq/coppice/tree"
)

// OfSchedule returns the rows that a schedule knows of, in no order: its last runs and skipped ticks, and all that the records of
// its periods add to those.
func OfSchedule(ctx context.Context, db *pgdb.DB, s scheduletype.Schedule) ([]Run, error) {
	recent, err := schedule.Runs(ctx, db, s.Name, 0)
	if err != nil {
		return nil, err
	}
	records, err := period.List(ctx, db, db.Autocommit(), period.Query{Schedule: s.Name})
	if err != nil {
		return nil, err
	}
	trees, err := period.Runs(ctx, db, db.Autocommit(), s.Name, time.Time{}, time.Time{})
	if err != nil {
		return nil, err
	}
	if s.Overdue {
		summaries, err := period.Summaries(ctx, db, []string{s.Name}, period.MaxRecords)
		if err != nil {
			return nil, err
		}
		for _, summary := range summaries {
			overdue := slices.DeleteFunc(summary.Recent, func(r period.Record) bool { return r.State != period.Overdue })
			records = append(records, pgdb.Column(overdue, schedule.OverdueAsMissed)...)
		}
	}
	list := pgdb.Column(recent, func(r scheduletype.Run) Run { return Run{Run: r} })
	return nameTicks(addUnstarted(addTrees(list, trees, records), records), s), nil
}

// nameTicks gives the periods of the remaining ticks that did not run, such as those of a pause.
func nameTicks(list []Run, s scheduletype.Schedule) []Run {
	parsed, err := cron.Parse(s.Cron, s.Zone)
	if err != nil || period.KindOf(s.Params) == period.ByTick { // only another host may know the zone
		return list
	}
	calendar := period.NewCalendar(parsed, s.Params)
	for i, r := range list {
		if r.Period == "" && r.Tree() == 0 && r.Cause != schedule.CauseTrigger {
			list[i].Periods = strings.Join(slices.Compact([]string{calendar.At(r.ScheduledAt).Value, calendar.At(r.Through).Value}), "..")
		}
	}
	return list
}

// addTrees gives the recorded trees their periods, and adds a row for each that has none.
func addTrees(list []Run, trees []period.Run, records []period.Record) []Run {
	rowOf := map[tree.ID]int{}
	for i, r := range list {
		rowOf[r.Tree()] = i
	}
	for _, t := range trees {
		i, found := rowOf[t.Root]
		if !found {
			at := t.Tick
			if original, known := rowOf[t.RerunOf]; known && t.RerunOf != 0 {
				at = list[original].ScheduledAt
			} else if scheduletype.Cause(t.Cause) == causeInsert {
				at = t.StartedAt
			}
			i = len(list)
			rowOf[t.Root] = i
			list = append(list, Run{Run: scheduletype.Run{
				ScheduledAt: at, Through: at, Ticks: 1, Cause: scheduletype.Cause(t.Cause), JobID: t.Root, StartedAt: t.StartedAt,
			}})
		}
		r := &list[i]
		if !found || r.State == schedule.RunEnded {
			r.State = scheduletype.RunState(t.State)
		}
		r.Recorded = &t
		r.Rerun = t.RerunOf != 0
		r.Period = valueOf(t.Period)
	}
	for i, record := range records {
		if row, found := rowOf[record.Root]; found && record.Root != 0 {
			list[row].Current = &records[i]
		}
	}
	return list
}

// addUnstarted names the periods of skipped and queued ticks. A period that is missing or given up gets a row of its own, and such
// rows replace one that stands for several ticks.
func addUnstarted(list []Run, records []period.Record) []Run {
	var ranges []int
	rowOf := map[int64]int{} // by tick
	for i, r := range list {
		switch {
		case r.Tree() != 0 || r.Cause == schedule.CauseTrigger:
		case r.Ticks > 1:
			ranges = append(ranges, i)
		default:
			rowOf[r.ScheduledAt.UnixMicro()] = i
		}
	}
	replaced := map[int64]bool{} // by ID
	for i, record := range records {
		row, found := rowOf[record.Tick.UnixMicro()]
		notable := record.Root == 0 && (record.Missing || !record.GivenUpAt.IsZero())
		if !found && !notable {
			continue
		}
		if !found {
			own := scheduletype.Run{
				ScheduledAt: record.Tick, Through: record.Tick, Ticks: 1, Cause: schedule.CauseTick,
				State: scheduletype.RunState(record.State), Reason: scheduletype.SkipReason(record.Reason),
			}
			for _, j := range ranges {
				if r := &list[j]; r.Reason == own.Reason && !record.Tick.Before(r.ScheduledAt) && !record.Tick.After(r.Through) {
					own.JobID = r.JobID
					replaced[r.ID] = true
				}
			}
			row = len(list)
			list = append(list, Run{Run: own})
		}
		list[row].Period = valueOf(record.Period)
		if record.Root == 0 {
			list[row].Current = &records[i]
		}
	}
	return slices.DeleteFunc(list, func(r Run) bool { return replaced[r.ID] })
}

func valueOf(p period.Period) string {
	if p.Kind == period.ByTick {
		return ""
	}
	return p.Value
}

// AddRecordedSteps adds the steps that have left the history to a page of runs, if visible accepts their names.
func AddRecordedSteps(ctx context.Context, db *pgdb.DB, page []Run, visible func(name string) bool) error {
	recorded, err := period.Steps(ctx, db, db.Autocommit(), pgdb.Column(page, Run.Tree))
	if err != nil {
		return err
	}
	byRoot := map[tree.ID][]period.Step{}
	for _, s := range recorded {
		if s.State != period.Pending && visible(s.Name) {
			byRoot[s.Root] = append(byRoot[s.Root], s)
		}
	}
	for i := range page {
		page[i].addSteps(byRoot[page[i].Tree()])
	}
	return nil
}

func (r *Run) addSteps(recorded []period.Step) {
	stored := r.Steps
	whole := len(stored) < maxColumns // otherwise a step that was not read may still be stored
	for _, s := range recorded {
		i, found := slices.BinarySearchFunc(stored, s.Job, func(step Step, id tree.ID) int { return cmp.Compare(step.ID, id) })
		switch {
		case !found && whole:
			r.Steps = append(r.Steps, recordedStep(s, ""))
		case found && stored[i].CreatedAt == nil:
			r.Steps[i] = recordedStep(s, stored[i].Kind)
		}
	}
	slices.SortFunc(r.Steps, func(a, b Step) int { return cmp.Compare(a.ID, b.ID) })
}

// recordedStep describes a step as the history would. The record does not have its kind.
func recordedStep(s period.Step, kind string) Step {
	step := Step{
		Parent: s.Root, ID: s.Job, Key: s.Name, Kind: kind, State: string(s.State), Rows: s.Children, Failed: s.FailedChildren,
		StartedAt: pgdb.OrNull(s.StartedAt), EndedAt: pgdb.OrNull(s.EndedAt),
	}
	if s.ByOperator || s.State == period.Dismissed {
		step.Operator = string(s.State)
	}
	switch s.State {
	case period.Dismissed:
		step.State = "cancelled"
	case period.Completed:
		step.Completed = s.Children - s.FailedChildren
		if s.Reused {
			step.State = "reused"
		}
	}
	return step
}
