package app

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/term"
	"github.com/coppicehq/coppice/internal/clip"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/payload"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/tree"
)

// stateColor returns the color of a state, which is the same in all commands.
func stateColor(s tree.State) term.Color {
	switch s {
	case tree.Dead, Stalled:
		return term.Red
	case tree.Running:
		return term.Blue
	case tree.Completed:
		return term.Green
	case tree.Ready, tree.Scheduled:
		return term.Yellow
	}
	return term.Faint
}

// Stalled is printed in place of the state of a finalizer that a dead child blocks.
const Stalled = tree.State("stalled")

// PaintState returns the name of a state in its color.
func (a *App) PaintState(s tree.State) string { return a.Paint(stateColor(s), string(s)) }

// WriteResult prints v with --json, and otherwise one formatted line.
func (a *App) WriteResult(v any, format string, args ...any) error {
	if a.Flags.JSON {
		return a.WriteJSON(v)
	}
	_, err := fmt.Fprintf(a.Out, format+"\n", args...)
	return err
}

// WriteResultFields prints v with --json, and otherwise the fields.
func (a *App) WriteResultFields(v any, fields ...term.Field) error {
	if a.Flags.JSON {
		return a.WriteJSON(v)
	}
	return a.WriteFields(fields...)
}

// WriteList prints a list: as JSON, as a table, or as a message on stderr if it is empty.
func WriteList[Row, View any](a *App, rows []Row, noun string, toView func(Row) View, writeTable func(*App, []Row) error) error {
	switch {
	case a.Flags.JSON:
		return a.WriteJSON(view.List(rows, toView))
	case len(rows) == 0:
		fmt.Fprintf(a.Err, "no %s found\n", noun)
		return nil
	}
	return writeTable(a, rows)
}

// HintNextPage prints the flag for the next page to stderr if a page is full. It does so with --json too, because a
// truncated array looks complete. Commands defer it, so that it follows the list.
func HintNextPage[Row any](a *App, rows []Row, limit int, flag func(last Row) string) {
	if len(rows) == limit {
		fmt.Fprintln(a.Err, "there may be more rows; next page: "+flag(rows[limit-1]))
	}
}

// Hint prints advice that may suggest commands to stderr.
func (a *App) Hint(format string, args ...any) {
	fmt.Fprintln(a.Err, human.Sanitize(a.Invocation.Rewrite(fmt.Sprintf(format, args...))))
}

// HintRerun says how to continue an action that was interrupted. Other errors get no such hint, because the database
// would probably reject the same rows again.
func (a *App) HintRerun(ctx context.Context, err error) {
	if err != nil && ctx.Err() != nil {
		fmt.Fprintln(a.Err, "interrupted: run the command again to continue")
	}
}

// MinProgressJobs is the number of jobs from which an action shows its progress.
const MinProgressJobs = 10_000

// WithProgress runs an action on total jobs, and shows the progress that it reports if there are many.
func (a *App) WithProgress(label string, total int64, run func(progress func(done int)) error) error {
	if total < MinProgressJobs {
		return run(func(int) {})
	}
	bar := a.NewProgress(label, total)
	err := run(func(done int) { bar.Set(int64(done)) })
	bar.Finish(err == nil)
	return err
}

// TextIf returns text if the condition holds, and otherwise "".
func TextIf(condition bool, text string) string {
	if condition {
		return text
	}
	return ""
}

// DescribeStarts returns clauses that name the jobs which an action lets start, at once or later.
func DescribeStarts(a deadletter.Affected) string {
	list := func(fate string, total int64) string {
		var names []string
		for _, job := range a.First {
			if job.Fate == fate {
				names = append(names, fmt.Sprintf("job %d (%s)", job.ID, human.OneLine(cmp.Or(job.Key, job.Kind), 60)))
			}
		}
		more := total - int64(len(names))
		return strings.Join(names, ", ") + TextIf(more > 0, " and "+human.Count(more)+" more")
	}
	return TextIf(a.Starts > 0, "; this starts "+list(deadletter.FateStarts, a.Starts)+" at once") +
		TextIf(a.Follows > 0, "; "+list(deadletter.FateFollows, a.Follows)+" can then run")
}

// DescribeUnblocked returns a clause about the finalizers that would run without the deleted jobs.
func DescribeUnblocked(finalizers int64, atLeast bool) string {
	if finalizers == 0 {
		return ""
	}
	return fmt.Sprintf("; %s%s would run without them once otherwise unblocked",
		TextIf(atLeast, "at least "), human.Plural(finalizers, "waiting finalizer"))
}

// ScheduleBehind is the lag above which a schedule is reported as behind.
const ScheduleBehind = time.Minute

// DescribeRequiring returns a clause about the finalizers and dependents that would be cancelled without some jobs.
func DescribeRequiring(jobs int64) string {
	return TextIf(jobs > 0, "; "+human.Plural(jobs, "other job")+" cannot run without them and would be cancelled")
}

// DescribeFailureJobs returns a clause about the failure jobs that a change starts.
func DescribeFailureJobs(p *tree.FailurePreview) string {
	if p == nil {
		return ""
	}
	return "; this starts " + view.DescribeFailureJobs(p)
}

// DescribeLeftBehind returns a clause about the failure jobs that a move leaves in other queues.
func DescribeLeftBehind(p *tree.FailurePreview) string {
	if p == nil {
		return ""
	}
	return "; this does not move " + view.DescribeFailureJobs(p)
}

// maxJSONBytes truncates args and results in text output. --json prints them in full.
const maxJSONBytes = 4000

// FormatJSON indents JSON that is longer than a line, and truncates it at maxJSONBytes.
func FormatJSON(raw json.RawMessage) string {
	if len(raw) == 0 {
		return ""
	}
	if key := payload.KeyID(raw); key != "" {
		return "(encrypted with key " + key + ")"
	}
	text := string(raw)
	if len(raw) > 100 {
		var b bytes.Buffer
		if json.Indent(&b, raw, "", "  ") == nil {
			text = b.String()
		}
	}
	if len(text) > maxJSONBytes {
		text = clip.String(text, maxJSONBytes) + fmt.Sprintf("\n... (%s in total; use --json to see it all)", human.Bytes(int64(len(raw))))
	}
	return strings.ReplaceAll(Indent(text), "\n  ", "\n") // WriteFields indents
}

// Indent sanitizes multi-line text and indents all lines but the first.
func Indent(s string) string {
	lines := strings.Split(strings.TrimSpace(s), "\n")
	for i, line := range lines {
		lines[i] = human.OneLine(strings.ReplaceAll(line, "\t", "    "), 2000)
	}
	return strings.Join(lines, "\n  ")
}
