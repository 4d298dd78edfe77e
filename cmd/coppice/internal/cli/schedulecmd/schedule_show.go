package schedulecmd

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/term"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/params"
	"github.com/coppicehq/coppice/internal/store/base/cluster"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/util/cron"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func scheduleShow(a *app.App) *cobra.Command {
	var limit int
	var cursor string
	cmd := &cobra.Command{
		Use:   "show NAME",
		Short: "Show a schedule, its runs and its skipped ticks",
		Long: `Show a schedule's settings and next ticks, and a grid of its last runs by step.

A cell shows the state and duration of a step, or the number of its dead rows. If there are more
than eight steps, only failed and running steps get a column. A rerun is listed next to its tick,
and a skipped tick shows the reason. The grid of a pipeline includes its runs from "coppice run" and
"coppice tree insert". Runs keep their periods and steps when their history expires.

Times are in the schedule's time zone. To inspect a run, pass its TREE to "coppice tree show".
For the definition of a tree, add --json.`,
		Example: "  coppice schedule show nightly\n  coppice schedule show nightly --json | jq .schedule.job",
		Args:    app.Operands("NAME"),
		RunE: withSchedule(a, func(cmd *cobra.Command, target scheduleTarget) error {
			runs, err := target.scheduler.Runs(cmd.Context(), target.Name, limit)
			if err != nil {
				return err
			}
			grid, err := readGrid(cmd.Context(), a, target.store, ops.GridRequest{Name: target.Name, Cursor: cursor, Limit: limit})
			if errors.Is(err, store.ErrBadFilter) {
				return app.Usage(cmd, "--cursor: expected the cursor printed with the previous page")
			} else if err != nil {
				return err
			}
			detail, err := ops.DescribeSchedule(cmd.Context(), pgdb.Of(target.store), target.Schedule, runs)
			if err == nil {
				detail.Needs, detail.NeededBy, err = target.scheduler.Needs(cmd.Context(), target.Name)
			}
			if err != nil {
				return err
			}
			defer hintScheduler(a, detail.Schedule)
			if a.Flags.JSON {
				detail.Grid = &grid
				return a.WriteJSON(detail)
			}
			if isTree(target.Document) { // the grid shows its steps
				detail.Schedule.Job = nil
			}
			if err := a.WriteFields(append(scheduleFields(a, detail.Schedule), needFields(a, detail)...)...); err != nil || len(grid.Runs) == 0 {
				return err
			}
			fmt.Fprintln(a.Out)
			return writeGrid(a, grid)
		}),
	}
	app.BoundedInt(cmd, &limit, "runs", 10, 1, store.MaxPage, "maximum number of runs and skipped ticks")
	cmd.Flags().StringVar(&cursor, "cursor", "", "continue the grid from the cursor printed with the previous page")
	a.AddJSONFlag(cmd)
	return cmd
}

// scheduleFields describes a schedule. Fields without a value are not printed.
func scheduleFields(a *app.App, s view.Schedule) []term.Field {
	seconds := func(n float64) string { return human.Duration(time.Duration(n * float64(time.Second))) }
	inZone := func(at *time.Time) string {
		zone := zoneOrUTC(s.Zone)
		if at == nil || zone == time.UTC {
			return human.Time(at)
		}
		return formatTick(at.In(zone))
	}
	declared := view.List(s.Params, func(p view.ScheduleParam) string { return withDescription(describeParam(p), p.Description) })
	steps := view.List(slices.Sorted(maps.Keys(s.StepDescriptions)), func(name string) string {
		return withDescription(human.OneLine(name, 200), s.StepDescriptions[name])
	})
	fields := []term.Field{
		{"schedule", s.Name},
		{"description", human.Sanitize(s.Description)},
		{"state", scheduleState(a, s)},
		{"blocked", human.OneLine(cmp.Or(s.Blocked, &view.StatusProblem{}).Text, 1000)},
		{"paused", app.TextIf(s.PausedAt != nil, inZone(s.PausedAt)+" by "+human.OneLine(s.PausedBy, 200))},
		{"pause note", human.OneLine(s.PauseNote, 2000)},
		{"error", app.TextIf(s.Error != "", human.OneLine(s.Error, 2000)+" ("+inZone(s.ErrorAt)+")")},
		{"lag", app.TextIf(s.LagSeconds > app.ScheduleBehind.Seconds(), seconds(s.LagSeconds))},
		{"cron", human.OneLine(s.Cron, cron.MaxLength)},
		{"zone", s.Zone},
		{"note", strings.Join(s.Notes, " ")},
		{"declared by", human.OneLine(s.Owner, 200)},
		{"kind", human.OneLine(s.Kind, tree.MaxKindBytes)},
		{"queues", human.OneLine(strings.Join(s.Queues, ", "), 2000)},
		{"params", strings.Join(declared, "\n")},
		{"steps", strings.Join(steps, "\n")},
		{"job", app.FormatJSON(s.Job)},
		{"jitter", app.TextIf(s.JitterSeconds > 0, seconds(s.JitterSeconds))},
		{"start", inZone(s.Start)},
		{"end", inZone(s.End)},
		{"overlap", s.Overlap},
		{"missed", s.Missed + app.TextIf(s.WindowSeconds > 0, ", within "+seconds(s.WindowSeconds)) +
			app.TextIf(s.Missed == string(schedule.MissedAll), ", "+human.Rate(s.Pace))},
		{"on failure", cmp.Or(app.TextIf(s.PauseOnFailure, "pause"), app.TextIf(s.ContinueOnFailure, "continue with the next tick"))},
		{"runs", fmt.Sprintf("%s started, %s skipped", human.Count(s.RunsStarted), human.Plural(s.TicksSkipped, "tick"))},
		{"failed", app.TextIf(s.FailedPeriods > 0, human.Plural(s.FailedPeriods, "period"))},
		{"missing", app.TextIf(s.MissingPeriods > 0,
			human.Plural(s.MissingPeriods, "period")+"; see "+a.Invocation.Command("schedule", "periods", s.Name, "--missing"))},
	}
	if b := s.Backfill; b != nil {
		fields = append(fields, term.Field{"backfill", describeProgress(*b, s.Zone)})
	}
	const shownTicks = 5
	return append(fields, term.Field{"next ticks", strings.Join(view.List(s.Next[:min(len(s.Next), shownTicks)], formatTick), "\n")})
}

func isTree(document json.RawMessage) bool {
	var root struct{ Children []struct{} }
	return json.Unmarshal(document, &root) == nil && len(root.Children) > 0
}

// withDescription indents a description, if there is one, below a line.
func withDescription(line, description string) string {
	return line + app.TextIf(description != "", strings.ReplaceAll("\n"+human.Sanitize(description), "\n", "\n  "))
}

func describeParam(p view.ScheduleParam) string {
	switch {
	case p.Date != "":
		return p.Name + " (a date, " + p.Date + " from the tick)"
	case p.Time != "":
		return p.Name + " (a time, " + p.Time + " from the tick)"
	case p.Default == nil:
		return p.Name + " (required)"
	}
	return params.Format(map[string]string{p.Name: *p.Default})
}

// readGrid reads a schedule's grid. The runs of a pipeline may be on any node of a cluster. A schedule needs only the home node, so
// another node that is down causes a warning and no error.
func readGrid(ctx context.Context, a *app.App, home *store.Store, r ops.GridRequest) (view.RunGrid, error) {
	s := &ops.Session{Store: home}
	if coordinator := cluster.Coordinator(pgdb.Of(home)); coordinator != nil {
		if !a.Flags.Reveal {
			coordinator = coordinator.Redacted()
		}
		s.Store = pgdb.With(home, coordinator)
	}
	grid, err := s.RunGrid(ctx, r)
	if err == nil && s.Incomplete() != nil {
		fmt.Fprintln(a.Err, "warning:", s.Incomplete())
	}
	return grid, err
}
