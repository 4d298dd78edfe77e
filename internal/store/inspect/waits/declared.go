package waits

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/needgraph"
	"github.com/coppicehq/coppice/internal/store/periods/needs"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/tree"
)

const (
	// mentioningSQL scans the definitions for the schedule $1, and for those with needs that mention it. Only args are ever encrypted.
	mentioningSQL = `SELECT name, queues, removed_at IS NOT NULL, job::text FROM {s}.schedules WHERE name > '' AND (name = $1::text
		OR (removed_at IS NULL AND strpos(job::text, to_json($1::text)::text) > 0 AND strpos(job::text, '"needs"') > 0)) ORDER BY name LIMIT 10000`
	// needingSQL scans the schedules, and reads the definitions that have needs.
	needingSQL = `SELECT name, queues, false, CASE WHEN has_needs THEN job::text ELSE '' END FROM {s}.schedules
		WHERE name > '' AND removed_at IS NULL ORDER BY name LIMIT 10000`
	// clockSQL uses schedules_pkey.
	clockSQL = `SELECT now() + clock_offset_us * interval '1 microsecond' FROM {s}.schedules WHERE name = $1::text`
	// definitionsSQL uses schedules_pkey.
	definitionsSQL = `SELECT name, queues, removed_at IS NOT NULL, job::text FROM {s}.schedules WHERE name = ANY ($1::text[])`
)

// definition is what a schedule declares of steps and needs.
type definition struct {
	name    string
	queues  []string
	removed bool
	steps   []string
	needs   []tree.ScheduleNeed
}

func scanDefinition(row pgx.CollectableRow) (d definition, err error) {
	var document string
	if err := row.Scan(&d.name, &d.queues, &d.removed, &document); err != nil {
		return d, err
	}
	var root struct {
		Children []struct {
			Key, Kind string
			Needs     []struct {
				Schedule, Step, From, To string
				Previous, Latest         bool
			}
		}
	}
	_ = json.Unmarshal([]byte(document), &root) // a field that a newer release has changed stays empty
	for _, child := range root.Children {
		step := cmp.Or(child.Key, child.Kind, tree.SignalKind)
		d.steps = append(d.steps, step)
		for _, n := range child.Needs {
			if n.Previous {
				n.Schedule = d.name
				n.Step = step
			}
			d.needs = append(d.needs, tree.ScheduleNeed{
				Schedule: d.name, Step: step, NeedsSchedule: n.Schedule, NeedsStep: n.Step, Previous: n.Previous, Latest: n.Latest, From: n.From, To: n.To,
			})
		}
	}
	return d, nil
}

// lacks reports whether a schedule, which may be the zero value, cannot meet a need.
func (d definition) lacks(n tree.ScheduleNeed) bool {
	return d.name == "" || d.removed || (n.NeedsStep != "" && !slices.Contains(d.steps, n.NeedsStep))
}

// Declared returns the needs in a schedule's definition, and those of other definitions that name it. A schedule's own needs are
// shown as it declares them, also if they name other queues' schedules.
func (r Reader) Declared(ctx context.Context, name string) (declared, neededBy []tree.ScheduleNeed, err error) {
	mentioning, err := pgdb.QueryAll(ctx, r.DB, pgdb.TxOptions{}, scanDefinition, mentioningSQL, name)
	own := findDefinition(mentioning, name)
	var upstream []definition
	if own.needs != nil {
		upstream, err = pgdb.QueryAll(ctx, r.DB, pgdb.TxOptions{}, scanDefinition, definitionsSQL,
			pgdb.Column(own.needs, func(n tree.ScheduleNeed) string { return n.NeedsSchedule }))
	}
	if err != nil {
		return nil, nil, fmt.Errorf("read the needs of schedule %q: %w", name, err)
	}
	timetables, now := r.readTimetables(ctx, name, upstream)
	neededByStep := map[string][]period.Timetable{}
	for _, n := range own.needs {
		neededByStep[n.Step] = append(neededByStep[n.Step], timetables[n.NeedsSchedule])
	}
	for _, n := range own.needs {
		d := findDefinition(upstream, n.NeedsSchedule)
		n.Unknown = r.allows(d.queues...) && d.lacks(n)
		link := needgraph.Link{Name: name, Need: NeedOf(n), Own: timetables[name], Upstream: timetables[d.name], Alongside: neededByStep[n.Step]}
		if link.Own.Calendar != nil && link.Upstream.Calendar != nil && !n.Unknown {
			n.Next = link.Describe(now)
			n.Warning = link.Warning(now)
		}
		declared = append(declared, n)
	}
	for _, d := range mentioning {
		for _, n := range d.needs {
			if n.NeedsSchedule == name && d.name != name && r.allows(d.queues...) {
				n.Unknown = own.lacks(n)
				neededBy = append(neededBy, n)
			}
		}
	}
	return declared, neededBy, nil
}

// Links returns, for each schedule that needs others, their names. It leaves out the schedules that the reader may not see, on both sides.
func (r Reader) Links(ctx context.Context) (map[string][]string, error) {
	all, err := pgdb.QueryAll(ctx, r.DB, pgdb.TxOptions{}, scanDefinition, needingSQL)
	if err != nil {
		return nil, fmt.Errorf("read the needs of all schedules: %w", r.DB.ExplainMissing(err))
	}
	all = pgdb.Without(all, func(d definition) bool { return !r.allows(d.queues...) })
	isVisible := pgdb.SetOf(pgdb.Column(all, func(d definition) string { return d.name }))
	links := map[string][]string{}
	for _, d := range all {
		needed := pgdb.SortedUnique(pgdb.Column(d.needs, func(n tree.ScheduleNeed) string { return n.NeedsSchedule }))
		if needed = pgdb.Without(needed, func(name string) bool { return name == d.name || !isVisible[name] }); len(needed) > 0 {
			links[d.name] = needed
		}
	}
	return links, nil
}

// readTimetables returns those of a schedule and of the others that the reader may see, and the schedule's time. They only explain
// the needs, so there are none after an error, such as that of a zone which this host lacks.
func (r Reader) readTimetables(ctx context.Context, name string, upstream []definition) (map[string]period.Timetable, time.Time) {
	if len(upstream) == 0 {
		return nil, time.Time{}
	}
	now, err := pgdb.QueryAll(ctx, r.DB, pgdb.TxOptions{}, pgx.RowTo[time.Time], clockSQL, name)
	if err != nil || len(now) == 0 {
		return nil, time.Time{}
	}
	visible := pgdb.Without(upstream, func(d definition) bool { return !r.allows(d.queues...) })
	found, _ := needs.ReadTimetables(ctx, r.DB, r.DB.Autocommit(), append(pgdb.Column(visible, func(d definition) string { return d.name }), name))
	return found, now[0]
}

// NeedOf returns a need as its definition declares it, apart from the timeout.
func NeedOf(n tree.ScheduleNeed) tree.Need {
	if n.Previous {
		return tree.Need{Previous: true}
	}
	return tree.Need{Schedule: n.NeedsSchedule, Step: n.NeedsStep, Latest: n.Latest, From: n.From, To: n.To}
}

func findDefinition(all []definition, name string) definition {
	if i := slices.IndexFunc(all, func(d definition) bool { return d.name == name }); i >= 0 {
		return all[i]
	}
	return definition{}
}
