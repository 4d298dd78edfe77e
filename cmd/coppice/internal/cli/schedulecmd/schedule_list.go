package schedulecmd

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/term"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/internal/util/shell"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// stripLegend explains the marks of [periodMark].
const stripLegend = "+ completed  > running  . waiting  F failed  M missing  c cancelled\n- skipped    g given up  ? unknown  o outdated  ! completed in part\n" +
	"w a need was waived  p possibly outdated"

func scheduleList(a *app.App) *cobra.Command {
	var options schedule.ListOptions
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List schedules",
		Long: `List schedules by name, with their last run, next tick and recent periods.

States:
  active   it ticks; "overdue" if no scheduler has come for a minute, "failing" if a tick failed
  paused   an operator or a failed run has paused it
  ended    it has no more ticks
  removed  its program no longer declares it

RECENT has a mark for each of the last 14 periods, oldest first:
  ` + strings.ReplaceAll(stripLegend, "\n", "\n  ") + `

FAILED and MISSING also count older periods. Only a schedule with a date or time param has missing
periods, and they include its failed ones.`,
		Example: `  coppice schedule list
  coppice schedule list --missing --search sales
  coppice schedule list --json | jq '.[] | select(.overdue)'`,
		Args: app.Operands(),
		RunE: withHome(a, func(cmd *cobra.Command, st *store.Store, _ []string) error {
			rows, next, err := schedule.ForStore(st, nil).List(cmd.Context(), options)
			if err != nil {
				return scheduleUsage(cmd, err)
			}
			views, err := ops.DescribeSchedules(cmd.Context(), pgdb.Of(st), rows...)
			if err != nil {
				return err
			}
			if next != "" {
				defer fmt.Fprintln(a.Err, "there are more rows; next page: --after "+shell.Quote(next))
			}
			return app.WriteList(a, views, "schedules", func(s view.Schedule) view.Schedule { return s }, writeSchedules)
		}),
	}
	app.AddLimitFlag(cmd, &options.Limit, 100)
	cmd.Flags().StringVar(&options.After, "after", "", "list names after this one (for paging)")
	cmd.Flags().StringVar(&options.Search, "search", "", "only those with all these words in name, description, kind or queues")
	cmd.Flags().BoolVar(&options.Missing, "missing", false, "only those with missing periods")
	a.AddJSONFlag(cmd)
	return cmd
}

func writeSchedules(a *app.App, rows []view.Schedule) error {
	headings := []string{"name~", "state", "cron~?", "zone~?", "kind~?", "last run?", "next tick", "recent", "failed>", "missing>"}
	// A terminal has no room for another column, and a script expects one line for each schedule.
	inColumn := a.Width() == 0 && slices.ContainsFunc(rows, func(s view.Schedule) bool { return s.Description != "" })
	if inColumn {
		headings = append(headings, "description")
	}
	t := term.NewTable(headings...)
	var explain bool
	for _, s := range rows {
		last := "-"
		if s.Last != nil {
			last = a.PaintState(tree.State(cmp.Or(app.TextIf(s.Last.Waiting, "waiting"), s.Last.State)))
		}
		next := "-"
		if len(s.Next) > 0 {
			next = human.Time(&s.Next[0])
		}
		cells := []any{
			s.Name, scheduleState(a, s), human.OneLine(s.Cron, 60), s.Zone, human.OneLine(s.Kind, 60), last, next,
			cmp.Or(periodStrip(a, s), "none"), redUnlessZero(a, s.FailedPeriods), redUnlessZero(a, s.MissingPeriods),
		}
		summary, _, _ := strings.Cut(s.Description, "\n")
		summary = human.OneLine(summary, 120)
		if inColumn {
			t.AddRow(append(cells, summary)...)
		} else {
			t.AddRow(cells...)
			t.AddNote(summary)
		}
		if s.OutdatedSteps > 0 {
			t.AddLine(human.Plural(s.OutdatedSteps, "outdated step"))
		}
		explain = explain || s.OutdatedSteps > 0 || slices.ContainsFunc(s.Recent, func(p view.RecentPeriod) bool {
			_, mark := periodMark(p)
			return mark != "+"
		})
	}
	if explain {
		defer a.Hint("recent periods, oldest first:\n%s", stripLegend)
	}
	return a.WriteTable(t)
}

func redUnlessZero(a *app.App, n int64) string {
	if n == 0 {
		return "0"
	}
	return a.Paint(term.Red, human.Count(n))
}

// periodStrip returns a mark for each recent period of a schedule.
func periodStrip(a *app.App, s view.Schedule) string {
	return strings.Join(view.List(s.Recent, func(p view.RecentPeriod) string { return a.Paint(periodMark(p)) }), "")
}

func periodMark(p view.RecentPeriod) (term.Color, string) {
	switch {
	case p.State == "completed" && p.Outdated > 0:
		return term.Yellow, "o"
	case p.Partial:
		return term.Yellow, "!"
	case p.State == "completed" && p.PossiblyOutdated > 0:
		return term.Yellow, "p"
	case p.State == "completed" && p.Waived > 0:
		return term.Yellow, "w"
	case p.State == "completed":
		return term.Green, "+"
	case p.State == "running":
		return term.Blue, ">"
	case p.State == "failed":
		return term.Red, "F"
	case p.Missing:
		return term.Red, "M"
	}
	return term.Faint, cmp.Or(map[string]string{"waiting": ".", "cancelled": "c", "skipped": "-", "given_up": "g"}[p.State], "?")
}
