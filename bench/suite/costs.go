package suite

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/coppicehq/coppice/bench/cost"
	"github.com/coppicehq/coppice/bench/record"
	"github.com/coppicehq/coppice/bench/wire"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/upkeep/retention"
	"github.com/coppicehq/coppice/migrations"
)

// CostOptions select what [Costs] measures.
type CostOptions struct {
	Cases      []string     // names, or their beginnings up to a slash; none: all but the large ones
	Pairs      int          // at least 1
	Jobs       int          // in each run; 0: the case's
	Program    []string     // the command that runs [cost.Program]
	Command    string       // path of the coppice command; "": it is built if a case needs it
	Folder     string       // as in Options
	Statements bool         // as in Options
	Progress   func(string) // as in Options
}

// Costs runs both sides of each selected case, in the order AB BA AB. A case ends at its first failed run, and the others go
// on. With an error it returns the results so far, or nil.
func Costs(ctx context.Context, o CostOptions) (out *record.Results, err error) {
	list, err := o.cases()
	if err != nil {
		return nil, err
	}
	s, err := startServers(ctx, Options{Folder: o.Folder, Statements: o.Statements, Progress: o.Progress})
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, s.stop(context.WithoutCancel(ctx))) }()
	if err := s.postgres.migrateTemplate(ctx); err != nil {
		return nil, fmt.Errorf("create the tables: %w", err)
	}
	tools := newTools(ctx, s.folder, o.Progress)
	if o.Command != "" {
		tools[wire.Command] = func() (string, error) { return filepath.Abs(o.Command) }
	}
	out = &record.Results{Began: time.Now(), Size: record.Costs, Rounds: o.Pairs, Commit: commit(ctx), Machine: machine(ctx, nil)}
	if out.Settings, err = s.settings(ctx); err != nil {
		return nil, err
	}
	for _, c := range list {
		failed := s.runCost(ctx, c, o, tools, out)
		if ctx.Err() != nil {
			return out, errors.Join(err, ctx.Err())
		}
		if failed != nil {
			err = errors.Join(err, fmt.Errorf("%s: %w", c.Name, failed))
		}
	}
	return out, err
}

// cases checks the options, and returns the selected cases.
func (o CostOptions) cases() ([]cost.Case, error) {
	if o.Pairs < 1 || o.Jobs < 0 {
		return nil, errors.New("--pairs and --jobs must be positive")
	}
	list := cost.Cases()
	for _, name := range o.Cases {
		if !slices.ContainsFunc(list, func(c cost.Case) bool { return selected([]string{name}, c.Name) }) {
			return nil, fmt.Errorf(`no case %q: see "bench costs --help"`, name)
		}
	}
	return slices.DeleteFunc(list, func(c cost.Case) bool { return !selected(o.Cases, c.Name) || c.Large && len(o.Cases) == 0 }), nil
}

// CostCases lists the cases of [Costs].
func CostCases() []record.Case {
	var out []record.Case
	for _, c := range cost.Cases() {
		out = append(out, costCase(c))
	}
	return out
}

// PublishedCostCases lists the cases that [Costs] runs unless some are named.
func PublishedCostCases() []record.Case {
	var out []record.Case
	for _, c := range cost.Cases() {
		if !c.Large {
			out = append(out, costCase(c))
		}
	}
	return out
}

func costCase(c cost.Case) record.Case {
	return record.Case{Name: c.Name, Title: c.Title, Value: cmp.Or(c.Value, wire.Rate), Handler: milliseconds(c.Sleep)}
}

// runCost adds a case and its complete pairs to out, or nothing if a run fails.
func (s *servers) runCost(ctx context.Context, c cost.Case, o CostOptions, tools tools, out *record.Results) (err error) {
	next := step{
		testCase: testCase{Case: costCase(c), snapshot: c.Snapshot, network: true},
		program:  program{command: o.Program},
		task:     wire.Task{Case: c.Name, Connections: cost.Connections, Jobs: cmp.Or(o.Jobs, c.Jobs), Tools: map[string]string{}},
	}
	for _, name := range c.Needs {
		if next.task.Tools[name], err = tools[name](); err != nil {
			return err
		}
	}
	var runs []record.Run
	for i := range o.Pairs {
		var pair [2]record.Run
		for _, side := range []int{i % 2, 1 - i%2} {
			name := [2]string{wire.With, wire.Without}[side]
			next.round, next.variant.Name, next.task.Variant = i+1, name, name
			began := time.Now()
			pair[side] = s.run(ctx, next)
			o.Progress(fmt.Sprintf("%-20s %-8s %5.1f s %s", c.Name, name, time.Since(began).Seconds(), outcome(pair[side], next.testCase)))
			if pair[side].Error != "" {
				return errors.New(pair[side].Error)
			}
			if run := pair[side]; hasBothSides(run) {
				pair = [2]record.Run{sideOf(run, wire.With), sideOf(run, wire.Without)}
				break
			}
			pair[side].Cost.CPUPerJob = cpuPerJob(pair[side])
		}
		runs = append(runs, pair[:]...)
	}
	out.Cases, out.Runs, out.Ended = append(out.Cases, next.Case), append(out.Runs, runs...), time.Now()
	return nil
}

// cpuPerJob returns a run's [record.Cost.CPUPerJob]. It is unknown behind a backlog, whose jobs are not counted.
func cpuPerJob(run record.Run) float64 {
	if run.Figures.Jobs == 0 {
		return 0
	}
	return 1e6 * (run.Cost.ClientCPU + run.Cost.ServerCPU) / float64(run.Figures.Jobs)
}

// hasBothSides reports whether a run switched its option on and off, and so is a whole pair.
func hasBothSides(run record.Run) bool {
	_, found := run.Figures.Values[wire.With]
	return found
}

// sideOf returns such a run with the rate of one side. The costs remain those of the whole run.
func sideOf(run record.Run, side string) record.Run {
	figures := *run.Figures
	figures.Values = map[string]float64{wire.Rate: figures.Values[side]}
	run.Peer, run.Figures = side, &figures
	return run
}

// migrateTemplate makes later databases start with Coppice's tables, since migrating takes longer than a short run.
func (p *postgres) migrateTemplate(ctx context.Context) error {
	p.template = "migrated"
	if _, err := p.admin.Exec(ctx, "CREATE DATABASE "+p.template+" TEMPLATE template0"); err != nil {
		return err
	}
	config, err := pgxpool.ParseConfig(p.server.URL())
	if err != nil {
		return err
	}
	config.ConnConfig.Database = p.template
	pool, err := pgxpool.NewWithConfig(ctx, config)
	if err != nil {
		return err
	}
	defer pool.Close()
	tables, err := migrations.ForPool(pool, migrations.DefaultSchema)
	if err != nil {
		return err
	}
	if _, err := tables.Up(ctx); err != nil {
		return err
	}
	client, err := engine.NewClient(pool, engine.ClientConfig{})
	if err != nil {
		return err
	}
	_, err = retention.EnsurePartitions(ctx, pgdb.Of(client.Store()))
	return errors.Join(err, client.Close(ctx))
}
