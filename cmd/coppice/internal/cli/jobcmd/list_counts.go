package jobcmd

import (
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/term"
	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/store/inspect/browse"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/internal/util/shell"
)

// Counts reports whether the command is to count its rows instead of listing them.
func (l *ListFields) Counts() bool { return l.countBy != nil }

// WriteCounts counts all rows of a list, and prints the most frequent values. noun names a row.
func (l *ListFields) WriteCounts(cmd *cobra.Command, s *ops.Session, source ops.Source, noun string, limit int) error {
	a, progress := l.app, newScanProgress(l.app)
	out, err := s.CountBy(cmd.Context(), ops.CountRequest{Source: source, By: l.by, Limit: limit, Progress: progress.set})
	if err = progress.finish(err); err != nil {
		return app.AsUsage(cmd, err)
	}
	a.WarnOfUnevaluated(out.LeftOut, noun)
	switch {
	case a.Flags.JSON:
		return a.WriteJSON(out)
	case out.Total == 0:
		a.Hint("no %ss found", noun)
		return nil
	}
	t := term.NewTable("count>", human.Sanitize(out.Field)+"~", "select with")
	for _, c := range out.Counts {
		t.AddRow(human.Count(c.Count)+app.TextIf(out.Approximate, "+"), valueCell(c.Value), "--where "+shell.Quote(human.Sanitize(c.Where)))
	}
	if out.Other > 0 {
		t.AddRow(human.Count(out.Other), "(other values)", "")
	}
	if out.Unreadable > 0 {
		t.AddRow(human.Count(out.Unreadable), browse.Unreadable, "")
	}
	if err := a.WriteTable(t); err != nil {
		return err
	}
	a.Hint("%s in all%s", human.Plural(out.Total, noun),
		app.TextIf(out.Approximate, `; "+" marks a lower bound, because there are too many values to count each exactly`))
	return nil
}

// scanProgress shows the progress of a scan once it has taken a second.
type scanProgress struct {
	app   *app.App
	began time.Time
	total int64          // the ids that were left at the first report
	bar   *term.Progress // nil until it is shown
	early bool           // the scan ends before its last id, so the bar must not be filled
}

func newScanProgress(a *app.App) *scanProgress { return &scanProgress{app: a, began: time.Now()} }

func (p *scanProgress) set(remaining int64) {
	p.total = max(p.total, remaining, 1)
	if p.bar == nil && time.Since(p.began) > time.Second {
		p.bar = p.app.NewProgress("searching job IDs", p.total)
	}
	if p.bar != nil {
		p.bar.Set(p.total - remaining)
	}
}

// finish ends the display, and returns the scan's error.
func (p *scanProgress) finish(err error) error {
	if p.bar != nil {
		p.bar.Finish(err == nil && !p.early)
	}
	if err != nil && p.total > 0 {
		return fmt.Errorf("the search is incomplete: %w", err)
	}
	return err
}
