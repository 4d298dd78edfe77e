package jobcmd

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/term"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// JobFields describes a job. Fields without a value are not printed.
func JobFields(a *app.App, j *store.JobRow, stalledBy tree.ID) []term.Field {
	fields := []term.Field{
		{"job", j.ID.String()},
		{"kind", human.OneLine(j.Kind, tree.MaxKindBytes)},
		{"state", jobState(a, j)},
		{"stalled by", app.TextIf(stalledBy != 0, "dead letter "+stalledBy.String())},
		{"reason", string(j.Reason)},
		{"error", app.Indent(j.Error)},
		{"fingerprint", human.OneLine(j.Fingerprint, 40)},
		{"kept", app.TextIf(j.Kept, "exempt from retention")},
		{"queue", human.OneLine(j.Queue, tree.MaxQueueBytes)},
		{"share", human.OneLine(j.Share, tree.MaxKeyBytes)},
		{"subject", human.OneLine(j.Subject, tree.MaxKeyBytes)},
		{"origin", human.OneLine(j.Origin, tree.MaxKindBytes)},
		{"impact", app.TextIf(j.Subject+j.Origin != "" && j.Place != storetype.PlaceHistory, string(j.Impact))},
		{"tree", j.RootID.String()},
		{"parent", app.TextIf(j.ParentID != 0, j.ParentID.String())},
		{"key", human.OneLine(j.ChildKey, tree.MaxKeyBytes)},
		{"after", human.OneLine(strings.Join(j.After, ", "), 2000)},
		{"attempts", describeAttempts(j)},
		{"retried", describeRestores(j)},
	}
	if j.Kind == tree.SignalKind {
		fields = append(fields, signalFields(a, j)...)
	} else if j.Round > 0 {
		fields = append(fields,
			term.Field{"children", describeChildren(view.NewCounters(j.Counters), view.PagesOf(j))},
			term.Field{"round", fmt.Sprint(j.Round)},
			term.Field{"on dead", string(j.OnDead)},
		)
		if !j.Sealed {
			fields = append(fields, term.Field{"sealed", "no: children can be added until " + human.Time(j.SealBy)})
		}
	}
	return append(fields,
		term.Field{"closing", describeClosing(j)},
		term.Field{"skipped", app.TextIf(j.Skipped, "completed without a result")},
		term.Field{"progress", describeProgress(j)},
		term.Field{"checkpoint", app.TextIf(!j.Paged, app.FormatJSON(j.Checkpoint))},
		term.Field{"steps done", app.FormatJSON(j.Steps)},
		term.Field{"current step", stepInFlight(a, j)},
		term.Field{"deadline", human.Time(j.DeadlineAt)},
		term.Field{"group", human.OneLine(j.GroupKey, tree.MaxKeyBytes)},
		term.Field{"limit", human.OneLine(j.LimitKey, tree.MaxKeyBytes)},
		term.Field{"max running", app.TextIf(j.MaxRunning > 0, human.Plural(j.MaxRunning, "job")+" of the tree")},
		term.Field{"priority", fmt.Sprint(j.Priority)},
		term.Field{"created", human.Time(&j.CreatedAt)},
		term.Field{"started", human.Time(j.StartedAt)},
		term.Field{"died", human.Time(j.FailedAt)},
		term.Field{"finished", human.Time(j.FinishedAt)},
		term.Field{"actor", human.OneLine(j.Actor, 200)},
		term.Field{"worker", app.TextIf(j.WorkerID != 0, fmt.Sprint(j.WorkerID))},
		term.Field{"version", human.Sanitize(j.Version)},
		term.Field{"timeout", describeTimeout(j.Timeout)},
		term.Field{"dedup key", human.OneLine(j.DedupKey, tree.MaxKeyBytes)},
		term.Field{"dropped key", human.OneLine(j.DroppedKey, tree.MaxKeyBytes)},
		term.Field{"tags", human.OneLine(strings.Join(j.Tags, ", "), 2000)},
		term.Field{"meta", app.FormatJSON(j.Meta)},
		term.Field{"args", app.FormatJSON(j.Args)},
		term.Field{"result", app.FormatJSON(j.Result)},
	)
}

// jobState returns the state, with its duration or due time.
func jobState(a *app.App, j *store.JobRow) string {
	text := a.PaintState(j.State)
	switch {
	case j.Due:
		text += ", due now"
	case j.State == tree.Scheduled:
		text += ", due in " + human.Duration(j.DueIn)
	case j.State == tree.Running:
		text += " for " + human.Duration(j.RunningFor)
	case j.State == tree.Waiting && j.StalledAt != nil && j.Closing == "":
		text += ", " + a.PaintState(app.Stalled) + " for " + human.Duration(j.StalledFor)
	}
	text += app.TextIf(j.Blocked && j.State.Live(), ", blocked by dependencies")
	if j.Held && j.State.Live() {
		text += ", held by an operator"
	}
	return text
}

// describeRestores says how often the job was restored from the dead-letter queue.
func describeRestores(j *store.JobRow) string {
	switch {
	case j.Restores == 0:
		return ""
	case j.Place == storetype.PlaceDead:
		return human.Plural(j.Restores, "time") + ", and failed again"
	}
	return human.Plural(j.Restores, "time") + " from the dead-letter queue"
}

// describeClosing says how a terminating job will end, and who requested it.
func describeClosing(j *store.JobRow) string {
	if j.Closing == "" || !j.State.Live() {
		return ""
	}
	text := "will end as " + j.Closing
	if j.ClosingBy != "" {
		text += ", by " + human.OneLine(j.ClosingBy, 200)
	}
	if j.ClosingWhy != "" {
		text += ": " + human.OneLine(j.ClosingWhy, 2000)
	}
	return text
}

func describeProgress(j *store.JobRow) string {
	if j.Progress == nil {
		return ""
	}
	return fmt.Sprintf("%.0f%%", 100**j.Progress)
}

func describeAttempts(j *store.JobRow) string {
	text := fmt.Sprintf("%d of %d", j.Attempt, j.MaxAttempts)
	if j.Lost > 0 {
		text += ", lost " + human.Plural(j.Lost, "time")
	}
	if j.Snoozes > 0 {
		text += ", snoozed " + human.Plural(j.Snoozes, "time")
	}
	return text
}

// describeChildren summarizes the children of a finalizer.
func describeChildren(c view.Counters, pages *view.Pages) string {
	settled := c.Completed + c.Cancelled + c.Dead + c.Removed
	text := fmt.Sprintf("%s of %s settled", human.Count(settled), human.Count(settled+c.Pending))
	if pages != nil {
		text = fmt.Sprintf("%s with %s%s, %s settled", human.Plural(pages.Read, "page"), human.Plural(pages.Items, "item"),
			app.TextIf(pages.More, " so far"), human.Count(settled))
	}
	for _, n := range []struct {
		n    int
		what string
	}{{c.Dead, "dead"}, {c.Cancelled, "cancelled"}, {c.Removed, "removed"}} {
		if n.n > 0 {
			text += fmt.Sprintf(", %s %s", human.Count(n.n), n.what)
		}
	}
	if pages != nil && pages.Cursor != nil {
		text += ", cursor " + human.OneLine(app.FormatJSON(pages.Cursor), 200)
	}
	return text
}

func describeTimeout(d time.Duration) string {
	switch d {
	case 0:
		return "" // the worker's default, which is not stored
	case tree.NoTimeout:
		return "none"
	}
	return human.Duration(d)
}

// stepInFlight names the once-only effect that a job is in or was interrupted in. For a dead letter, it adds the commands
// that mark the step as done.
func stepInFlight(a *app.App, j *store.JobRow) string {
	if j.Effect == "" {
		return ""
	}
	named, isOnce := jobsql.CutOnceEffect(j.Effect)
	if isOnce && j.Place == storetype.PlaceDead {
		return "its once-only work may have happened. Find out, and then run one of these:" +
			"\nif it happened:  " + CompleteCommand(a, j.ID) + "\nif it did not:   " + a.Invocation.Command("dlq", "retry", j.ID.String()) +
			app.TextIf(j.ParentID != 0, "\nor, if its parent has ended:  "+
				a.Invocation.Command("tree", "rerun", j.RootID.String(), "--from", "id:"+j.ID.String(), "--repeat", "id:"+j.ID.String()))
	}
	text := human.OneLine(cmp.Or(named, "its once-only work"), tree.MaxKeyBytes)
	if j.Place == storetype.PlaceDead {
		text += "\nThis step may have completed. Check before retrying, because a retry by its ID repeats it. If it completed, run:"
		for step := range strings.SplitSeq(j.Effect, ", ") {
			if strings.Contains(step, "\n") { // indenting the lines would change the name
				step = "NAME"
			}
			text += "\n" + StepDoneCommand(a, j.ID, step)
		}
	}
	return text
}

// CompleteCommand returns the command that says that the work of a dead letter has happened. It leaves the result to the operator:
// null would give later steps an empty value, and skip those that name the job as their condition.
func CompleteCommand(a *app.App, id tree.ID) string {
	return a.Invocation.Command("dlq", "complete", id.String(), "--result", "JSON", "--why", "REASON")
}

// StepDoneCommand returns the command that marks a step of a dead letter as done.
func StepDoneCommand(a *app.App, id tree.ID, step string) string {
	return a.Invocation.Command("dlq", "edit", id.String(), "--step-done", step)
}
