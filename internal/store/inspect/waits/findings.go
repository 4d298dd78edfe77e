package waits

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/needs"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/internal/util/shell"
	"github.com/coppicehq/coppice/tree"
)

// maxArguments is how many jobs or periods a suggested command names.
const maxArguments = 31

// Finding is one cause, in all its periods, with the steps that it blocks or has outdated.
type Finding struct {
	tree.StepRef        // in its first period
	Queue        string // of one of the steps
	Because      string
	Never        bool
	Failed       bool // the cause is no operator's choice, and will not pass
	Steps        tree.Blocks
	Text         string
	Command      []string
}

// Blockers returns the causes that wait for an operator, and counts the steps that wait for their needs. It leaves out absent workers
// and schedulers, which a status reports anyway.
func (r Reader) Blockers(ctx context.Context) (found []Finding, waiting int64, err error) {
	g, err := r.readGraph(ctx, nil, true)
	if err != nil {
		return nil, 0, err
	}
	groups := map[[3]string][]*node{}
	for _, n := range g.nodes {
		if n.job != nil && n.job.waits {
			waiting++
		}
		if n.cause.atLeast(becauseSignal) {
			key := [3]string{n.Schedule, n.Step, n.cause.fact}
			groups[key] = append(groups[key], n)
		}
	}
	for _, group := range groups {
		if blocks := g.blocks(group...); blocks != nil {
			found = append(found, r.newFinding(ctx, group, *blocks))
		}
	}
	return found, waiting, nil
}

// listPeriods returns the items of a command's list of periods. Those that were given up run only if each is named.
func (r Reader) listPeriods(ctx context.Context, n *node, periods []string) []string {
	if len(periods) > 2 && n.cause.because != becauseGivenUp && n.cause.because != becauseDead {
		if ranges, err := schedule.AsRanges(ctx, r.DB, n.Schedule, periods); err == nil { // the schedule may be gone
			periods = ranges
		}
	}
	return periods[:min(len(periods), maxArguments)]
}

func (r Reader) newFinding(ctx context.Context, group []*node, blocks tree.Blocks) Finding {
	slices.SortStableFunc(group, func(a, b *node) int { return strings.Compare(a.Period, b.Period) })
	periods := slices.Compact(pgdb.Column(group, func(n *node) string { return n.Period }))
	n := group[0]
	named := r.listPeriods(ctx, n, periods)
	f := Finding{
		StepRef: n.causeRef(), Because: n.cause.because, Never: n.cause.never(), Failed: n.cause.atLeast(becauseMissing), Steps: blocks,
		Text: fmt.Sprintf("%s %s; this blocks %s", inPeriods(n.StepRef, periods), n.cause.fact, blocks.Text), Command: slices.Clone(n.cause.command),
	}
	if n.job != nil {
		f.Queue = n.job.queue
	} else if len(n.neededBy) > 0 {
		f.Queue = n.neededBy[0].job.queue
	}
	var verb string
	if f.Command != nil {
		verb = f.Command[1]
	}
	switch verb {
	case "backfill":
		if f.Command[2] == n.Schedule && f.Command[4] == n.Period { // a repair starts further upstream
			f.Command[4] = strings.Join(named, ",")
		}
	case "retry":
		if n.job == nil { // the command names the undo job, which the whole group shares
			break
		}
		for _, other := range group[1:min(len(group), maxArguments)] {
			f.Command = append(f.Command, other.causeRef().Job.String())
		}
	}
	if f.Because == becauseOutdated { // a waiver would spread the old data, so the repair comes first
		f.Text += "; repeat it, or go on with the old data: " + quote(n.waiveCommand(named...)...)
	} else if f.Never {
		if slices.Contains([]string{"backfill", "retry", "rerun", "trigger"}, verb) {
			f.Text += "; run " + quote(f.Command...) + ", or waive the need"
		}
		f.Command = n.waiveCommand(named...)
	}
	return f
}

func quote(command ...string) string {
	return `"coppice ` + strings.Join(pgdb.Column(command, shell.Quote), " ") + `"`
}

// inPeriods names a step in some ascending periods.
func inPeriods(ref tree.StepRef, periods []string) string {
	ref.Period = strings.Join(periods, " and ")
	if n := len(periods); n > 2 {
		ref.Period = fmt.Sprintf("%s from %s to %s", human.Plural(n, "period"), periods[0], periods[n-1])
	}
	return ref.String()
}

// repeatIsPaused is true for a row x of need_repeats whose operation is paused. It uses rerun_bulks_pkey.
const repeatIsPaused = `((SELECT state = 'paused' FROM {s}.rerun_bulks WHERE id = x.bulk_id) IS TRUE)`

// outdatedSQL lists the outdated edges of the schedules in the queues $1, unless a running bulk operation will repeat their steps. It
// omits a cause that is deleted or in other queues. Besides the indexes of [needs.FromOutdated], it uses the primary keys.
const outdatedSQL = `SELECT r.schedule, ` + runPeriod + `, s.name, s.job_id, s.root_id, c.queues[1], r.kind IS NOT NULL,
	coalesce((SELECT name FROM {s}.schedules WHERE name = e.upstream AND NOT ` + foreignUpstream + `), ''), e.step, coalesce(e.value, ''),
	(SELECT undone FROM {s}.period_runs WHERE root_id = e.outdated_by) IS TRUE, coalesce(b.bulk_id, 0),
	` + obstacleColumns + ` ` + needs.FromOutdated + `
	CROSS JOIN LATERAL (SELECT queues FROM {s}.schedules WHERE name = r.schedule AND removed_at IS NULL OFFSET 0) c
	LEFT JOIN LATERAL (SELECT bulk_id, ` + repeatIsPaused + ` AS paused FROM {s}.need_repeats x
		WHERE (x.schedule, x.starts_at, x.position, x.kind) = (r.schedule, r.starts_at, r.position, r.kind) AND x.step IN ('', s.name)
		ORDER BY paused LIMIT 1) b ON true
	WHERE ($1::text[] IS NULL OR c.queues <@ $1::text[]) AND b.paused IS NOT FALSE
	LIMIT $2::integer`

// outdatedRow is a row of outdatedSQL.
type outdatedRow struct {
	tree.StepRef
	Queue                                  string
	HasPeriod                              bool
	Upstream, UpstreamStep, UpstreamPeriod string
	Undone                                 bool
	PausedBulk                             int64 // the operation that is to repeat it; 0: none
	obstacles
}

// needsOwnRepair reports whether a repair has to select the step's run, rather than the work that it needed.
func (row *outdatedRow) needsOwnRepair() bool {
	return row.Upstream == "" || (row.PausedBulk == 0 && row.remedy(row.Tree, row.HasPeriod).reason != "")
}

// ReadOutdated returns a step that reads up to limit outdated needs, and groups them by the schedule that has run again.
func (r Reader) ReadOutdated(limit int, into *[]Finding) pgdb.Step {
	return pgdb.Step{SQL: r.DB.SQL(outdatedSQL), Args: []any{r.Queues, int32(limit)}, Rows: func(rows pgx.Rows) error {
		all, err := pgx.CollectRows(rows, pgx.RowToStructByPos[outdatedRow])
		groups := map[[3]string][]outdatedRow{}
		for _, row := range all {
			key := [3]string{row.Upstream, "", strconv.FormatInt(row.PausedBulk, 10)}
			if row.needsOwnRepair() {
				key[1] = fmt.Sprint(row.Schedule, row.remedy(row.Tree, row.HasPeriod))
				if !row.HasPeriod { // each such run takes its own command
					key[1] += " " + row.Tree.String()
				}
			}
			groups[key] = append(groups[key], row)
		}
		*into = nil
		for _, group := range groups {
			*into = append(*into, outdatedFinding(group, len(all) == limit))
		}
		return err
	}}
}

func outdatedFinding(group []outdatedRow, atLeast bool) Finding {
	first := group[0]
	cause := tree.StepRef{Schedule: first.Upstream, Step: first.UpstreamStep}
	steps := map[tree.StepRef]bool{}
	var periods []string
	for _, row := range group {
		steps[row.StepRef] = true
		if row.UpstreamStep != cause.Step {
			cause.Step = ""
		}
		if row.Upstream != "" {
			row.Period = row.UpstreamPeriod
		}
		periods = append(periods, row.Period)
	}
	slices.Sort(periods)
	periods = slices.Compact(periods)
	f := Finding{StepRef: first.StepRef, Queue: first.Queue, Failed: true, Steps: count(slices.Collect(maps.Keys(steps)), atLeast)}
	if first.PausedBulk != 0 {
		f.Text = fmt.Sprintf("bulk operation %d is paused, which leaves %s outdated", first.PausedBulk, f.Steps.Text)
		f.Command = []string{"bulk", "resume", strconv.FormatInt(first.PausedBulk, 10)}
		return f
	}
	event := "was undone"
	if slices.ContainsFunc(group, func(row outdatedRow) bool { return !row.Undone }) {
		event = "has a new run"
	}
	remedy := first.remedy(first.Tree, first.HasPeriod)
	outdated := f.Steps.Text
	if remedy.reason != "" {
		outdated += " (" + remedy.reason + ")"
	}
	f.Text = "a needed step " + event + ", which has outdated " + outdated
	if cause.Schedule != "" {
		f.Schedule = cause.Schedule
		f.Text = fmt.Sprintf("%s %s, which has outdated %s; repeat them, or accept them with %s",
			inPeriods(cause, periods), event, outdated, quote("schedule", "waive", cause.Schedule, "--outdated", "--why", "REASON"))
	}
	if len(periods) > maxArguments {
		periods = []string{periods[0] + ".." + periods[len(periods)-1]}
	}
	f.Command = repairCommand(f.Schedule, strings.Join(periods, ","))
	if first.needsOwnRepair() && !first.HasPeriod {
		f.Command = rerunCommand(first.StepRef)
	} else if remedy.reason != "" { // a range would also continue the cancelled runs in between
		periods = pgdb.SortedUnique(pgdb.Column(group, func(row outdatedRow) string { return row.Period }))
		f.Command = repairCommand(first.Schedule, strings.Join(periods[:min(len(periods), maxArguments)], ","))
	}
	f.Command = remedy.command(f.Command)
	return f
}
