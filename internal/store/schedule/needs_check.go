package schedule

import (
	"bytes"
	"context"
	"slices"

	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/needgraph"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/internal/treedoc"
)

// IsName reports whether a schedule can have a name.
func IsName(name string) bool { return validName().MatchString(name) }

// CheckNeeds refuses schedules that are declared together if one has a need that can never be met. Errors: [ErrInvalid].
func CheckNeeds(declared []*Prepared) error {
	if !slices.ContainsFunc(declared, (*Prepared).mentionsNeeds) {
		return nil
	}
	schedules := make([]needgraph.Schedule, len(declared))
	for i, p := range declared {
		schedules[i], _ = outlineOf(p.def) // it is valid
	}
	if p := needgraph.Check(schedules); p != nil {
		return invalidf("invalid need of %s:%s: %s", schedules[p.Schedule].Name, schedules[p.Schedule].Steps[p.Step].Name, p.Text)
	}
	return nil
}

// mentionsNeeds saves parsing the document of a schedule that has no needs.
func (p *Prepared) mentionsNeeds() bool { return bytes.Contains(p.def.Document, []byte(`"needs":`)) }

// outlineOf returns the steps and the calendar of a definition. It fails for one that only a newer release can read.
func outlineOf(def scheduletype.Definition) (needgraph.Schedule, error) {
	outline := needgraph.Schedule{Name: def.Name}
	timing, err := newTiming(def)
	if err != nil {
		return outline, err
	}
	root, err := treedoc.Parse(def.Document)
	if err != nil {
		return outline, err
	}
	outline.Calendar = period.NewCalendar(timing.cron, def.Params)
	for _, child := range root.Children {
		outline.Steps = append(outline.Steps, needgraph.StepOf(child))
	}
	return outline, nil
}

// checkStoredNeeds is [CheckNeeds] for a schedule that is managed at run time, against those that exist now.
func checkStoredNeeds(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, p *Prepared) error {
	if !p.mentionsNeeds() {
		return nil
	}
	own, _ := outlineOf(p.def) // it is valid
	others, err := readNeededOutlines(ctx, db, tx, own)
	if err != nil {
		return err
	}
	problem := needgraph.Check([]needgraph.Schedule{own}, others...)
	if problem == nil {
		return nil
	}
	step := own.Steps[problem.Step]
	if problem.IsCycle { // it may pass through schedules that the caller cannot see
		return invalidf("the needs form a cycle: the step %s needs %s, which waits for that step", step.Name, step.Needs[problem.Need])
	}
	return invalidf("invalid need of the step %s: %s", step.Name, problem.Text)
}

// outlinesSQL uses schedules_pkey, without locks.
const outlinesSQL = `SELECT name, cron, zone, params, job::text FROM {s}.schedules
	WHERE name = ANY ($1::text[]) AND removed_at IS NULL ORDER BY name`

// readNeededOutlines returns the schedules that one needs, directly or not.
func readNeededOutlines(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, own needgraph.Schedule) ([]needgraph.Schedule, error) {
	found := []needgraph.Schedule{own}
	asked := map[string]bool{own.Name: true}
	for next := 0; ; {
		var names []string
		for ; next < len(found); next++ {
			for _, step := range found[next].Steps {
				for _, need := range step.Needs {
					if !need.Previous && !asked[need.Schedule] {
						asked[need.Schedule] = true
						names = append(names, need.Schedule)
					}
				}
			}
		}
		if len(names) == 0 {
			return found[1:], nil
		}
		var def scheduletype.Definition
		add := func() {
			if outline, err := outlineOf(def); err == nil {
				found = append(found, outline)
			}
			def = scheduletype.Definition{}
		}
		columns := []any{&def.Name, &def.Cron, &def.Zone, &def.Params, (*[]byte)(&def.Document)}
		if err := pgdb.QueryTx(ctx, tx, db.SQL(outlinesSQL), []any{names}, pgdb.ScanEach(columns, add)); err != nil {
			return nil, err
		}
	}
}
