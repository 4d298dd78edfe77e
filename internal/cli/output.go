package cli

import (
	"context"
	"fmt"

	"github.com/coppicehq/coppice/internal/cli/term"
	"github.com/coppicehq/coppice/internal/view"
	"github.com/coppicehq/coppice/tree"
)

// stateColor returns the color of a state, which is the same in all commands.
func stateColor(s tree.State) term.Color {
	switch s {
	case tree.Dead, stalled:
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

// stalled is printed in place of the state of a finalizer that a dead child blocks.
const stalled = tree.State("stalled")

func (a *App) paintState(s tree.State) string { return a.Paint(stateColor(s), string(s)) }

// writeResult prints v with --json, and otherwise one formatted line.
func (a *App) writeResult(v any, format string, args ...any) error {
	if a.flags.json {
		return a.WriteJSON(v)
	}
	_, err := fmt.Fprintf(a.Out, format+"\n", args...)
	return err
}

// writeList prints a list: as JSON, as a table, or as a message on stderr if it is empty.
func writeList[Row, View any](a *App, rows []Row, noun string, toView func(Row) View, writeTable func([]Row) error) error {
	switch {
	case a.flags.json:
		return a.WriteJSON(view.List(rows, toView))
	case len(rows) == 0:
		fmt.Fprintf(a.Err, "no %s found\n", noun)
		return nil
	}
	return writeTable(rows)
}

// hintNextPage prints the flag for the next page to stderr if a page is full. It does so with --json too, because a
// truncated array looks complete. Commands defer it, so that it follows the list.
func hintNextPage[Row any](a *App, rows []Row, limit int, flag func(last Row) string) {
	if len(rows) == limit {
		fmt.Fprintln(a.Err, "there may be more rows; next page: "+flag(rows[limit-1]))
	}
}

// hint prints advice that may suggest commands to stderr.
func (a *App) hint(format string, args ...any) {
	fmt.Fprintln(a.Err, a.invocation.rewrite(fmt.Sprintf(format, args...)))
}

// hintRerun says how to continue an action that was interrupted. Other errors get no such hint, because the database
// would probably reject the same rows again.
func (a *App) hintRerun(ctx context.Context, err error) {
	if err != nil && ctx.Err() != nil {
		fmt.Fprintln(a.Err, "interrupted: run the command again to continue")
	}
}

// minProgressJobs is the number of jobs from which an action shows its progress.
const minProgressJobs = 10_000

// withProgress runs an action on total jobs, and shows the progress that it reports if there are many.
func (a *App) withProgress(label string, total int64, run func(progress func(done int)) error) error {
	if total < minProgressJobs {
		return run(func(int) {})
	}
	bar := a.NewProgress(label, total)
	err := run(func(done int) { bar.Set(int64(done)) })
	bar.Finish(err == nil)
	return err
}

// textIf returns text if the condition holds, and otherwise "".
func textIf(condition bool, text string) string {
	if condition {
		return text
	}
	return ""
}
