package cli

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/coppicehq/coppice/internal/shell"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// longestJSON is how much of args and results is shown to people; --json has all.
const longestJSON = 4000

// jobFacts describes a job to people: what is not set is left out.
func (a *App) jobFacts(j *store.JobRow, stalledBy tree.ID) []fact {
	facts := []fact{
		{"job", j.ID.String()},
		{"kind", oneLine(j.Kind, tree.MaxKindBytes)},
		{"state", a.jobState(j)},
		{"stalled by", deadLetter(stalledBy)},
		{"reason", string(j.Reason)},
		{"error", indent(j.Error)},
		{"fingerprint", oneLine(j.Fingerprint, 40)},
		{"held", heldLetter(j)},
		{"queue", oneLine(j.Queue, tree.MaxQueueBytes)},
		{"tree", j.RootID.String()},
		{"parent", id(j.ParentID)},
		{"key", oneLine(j.ChildKey, tree.MaxKeyBytes)},
		{"attempts", attempts(j)},
		{"retried", retried(j)},
		{"children", children(j.Round, j.Counters)},
	}
	if j.Round > 0 {
		facts = append(facts, fact{"round", fmt.Sprint(j.Round)}, fact{"on dead", string(j.OnDead)})
		if !j.Sealed {
			facts = append(facts, fact{"sealed", "no: children can be added until " + moment(j.SealBy)})
		}
	}
	facts = append(facts,
		fact{"closing", closingOf(j)},
		fact{"skipped", skipped(j)},
		fact{"progress", howFar(j)},
		fact{"checkpoint", shownJSON(j.Checkpoint)},
		fact{"steps done", shownJSON(j.Steps)},
		fact{"current step", a.stepInFlight(j)},
		fact{"deadline", moment(j.DeadlineAt)},
		fact{"group", oneLine(j.GroupKey, tree.MaxKeyBytes)},
		fact{"limit", oneLine(j.LimitKey, tree.MaxKeyBytes)},
		fact{"priority", fmt.Sprint(j.Priority)},
		fact{"created", moment(&j.CreatedAt)},
		fact{"started", moment(j.StartedAt)},
		fact{"died", moment(j.FailedAt)},
		fact{"finished", moment(j.FinishedAt)},
		fact{"by", oneLine(j.Actor, 200)},
		fact{"worker", worker(j.WorkerID)},
		fact{"timeout", timeout(j.Timeout)},
		fact{"dedup key", oneLine(j.DedupKey, tree.MaxKeyBytes)},
		fact{"dropped key", oneLine(j.DroppedKey, tree.MaxKeyBytes)},
		fact{"tags", oneLine(strings.Join(j.Tags, ", "), 2000)},
		fact{"meta", shownJSON(j.Meta)},
		fact{"args", shownJSON(j.Args)},
		fact{"result", shownJSON(j.Result)},
	)
	return facts
}

// jobState is the state with what a person asks next: since when, until when.
func (a *App) jobState(j *store.JobRow) string {
	said := a.state(j.State)
	switch {
	case j.Due:
		said += ", due now"
	case j.State == tree.Scheduled:
		said += ", due in " + duration(j.DueIn)
	case j.State == tree.Running:
		said += " for " + duration(j.RunningFor)
	case j.State == tree.Waiting && j.StalledAt != nil && j.Closing == "":
		said += ", " + a.state(stalled) + " for " + duration(j.StalledFor)
	}
	if j.Held && j.State.Live() {
		said += ", held by an operator"
	}
	return said
}

// retried says how often it was brought back from the dead-letter queue.
func retried(j *store.JobRow) string {
	switch {
	case j.Restores == 0:
		return ""
	case j.Place == store.PlaceDead:
		return plural(j.Restores, "time", "times") + ", and failed again"
	}
	return plural(j.Restores, "time", "times") + " from the dead-letter queue"
}

// heldLetter says that retention passes a dead letter by.
func heldLetter(j *store.JobRow) string {
	if !j.Kept {
		return ""
	}
	return "against retention"
}

// closingOf says what is to become of a live job, and who wants that.
func closingOf(j *store.JobRow) string {
	if j.Closing == "" || !j.State.Live() {
		return ""
	}
	said := "will end as " + j.Closing
	if j.ClosingBy != "" {
		said += ", by " + oneLine(j.ClosingBy, 200)
	}
	if j.ClosingWhy != "" {
		said += ": " + oneLine(j.ClosingWhy, 2000)
	}
	return said
}

func skipped(j *store.JobRow) string {
	if !j.Skipped {
		return ""
	}
	return "completed without running"
}

func howFar(j *store.JobRow) string {
	if j.Progress == nil {
		return ""
	}
	return fmt.Sprintf("%.0f %%", 100**j.Progress)
}

func attempts(j *store.JobRow) string {
	said := fmt.Sprintf("%d of %d", j.Attempt, j.MaxAttempts)
	if j.Lost > 0 {
		said += ", lost " + plural(j.Lost, "time", "times")
	}
	if j.Snoozes > 0 {
		said += ", snoozed " + plural(j.Snoozes, "time", "times")
	}
	return said
}

// children says how far the children of a finalizer have come; nothing for a job without any.
func children(round int, c store.Counters) string {
	settled := c.Completed + c.Cancelled + c.Dead + c.Removed
	if round == 0 && settled+c.Pending == 0 {
		return ""
	}
	said := fmt.Sprintf("%s of %s settled", count(settled), count(settled+c.Pending))
	for _, n := range []struct {
		n    int
		what string
	}{{c.Dead, "dead"}, {c.Cancelled, "cancelled"}, {c.Removed, "removed"}} {
		if n.n > 0 {
			said += fmt.Sprintf(", %s %s", count(n.n), n.what)
		}
	}
	return said
}

func id(id tree.ID) string {
	if id == 0 {
		return ""
	}
	return id.String()
}

func deadLetter(id tree.ID) string {
	if id == 0 {
		return ""
	}
	return "dead letter " + id.String()
}

func worker(id tree.WorkerID) string {
	if id == 0 {
		return ""
	}
	return fmt.Sprint(id)
}

func timeout(d time.Duration) string {
	switch d {
	case 0:
		return "" // the worker's default, which only it knows
	case tree.NoTimeout:
		return "none"
	}
	return duration(d)
}

// printedMoment is how people are shown a time, in UTC.
const printedMoment = time.DateTime + " UTC"

func moment(t *time.Time) string {
	if t == nil || t.IsZero() {
		return ""
	}
	return t.UTC().Format(printedMoment)
}

// shownJSON indents JSON of more than a line's length, and cuts what nobody would read.
func shownJSON(raw json.RawMessage) string {
	if len(raw) == 0 {
		return ""
	}
	said := string(raw)
	if len(raw) > 100 {
		var b bytes.Buffer
		if json.Indent(&b, raw[:], "", "  ") == nil {
			said = b.String()
		}
	}
	if len(said) > longestJSON {
		said = tree.Clip(said, longestJSON) + fmt.Sprintf("\n... (%s in total; use --json to see it all)", size(int64(len(raw))))
	}
	return strings.ReplaceAll(indent(said), "\n  ", "\n") // writeFacts indents
}

// stepInFlight names the once-only step that a job is, or was, in the middle of, and says what that means
// for a dead letter.
func (a *App) stepInFlight(j *store.JobRow) string {
	if j.Effect == "" {
		return ""
	}
	said := oneLine(j.Effect, tree.MaxKeyBytes)
	if j.Place == store.PlaceDead {
		said += "\nThis step may have completed. Check before retrying, because a retry repeats it. If it completed, run:"
		for step := range strings.SplitSeq(j.Effect, ", ") {
			word := shell.Quote(step)
			if strings.Contains(word, "\n") { // indenting the lines would change the name
				word = "NAME"
			}
			said += "\n" + a.stepDoneCommand(j.ID, word)
		}
	}
	return said
}
