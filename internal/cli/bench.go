package cli

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/bench"
)

func (a *App) bench(g *globals) *cobra.Command {
	return group("bench",
		"Measure job throughput",
		`Measure the throughput of one worker on this machine and database, using no-op handlers.

Jobs are inserted first; the clock runs from the worker's start until the last outcome is committed.
A rate is reported only if every job ran exactly once, every finalizer read exactly its children's
results, and the tables are consistent.

A benchmark ignores --schema. It uses the schema `+bench.Schema+` and drops it on exit, even after
Ctrl-C; the next run drops what a killed one left. It loads the server and its disk, so run one at a
time, and not on a shared server.`,
		`  coppice bench flat --jobs 200000
  coppice bench trees --children 20 --json`,
		a.benchFlat(g),
		a.benchTrees(g),
		a.benchStream(g),
		a.benchRestore(g),
	)
}

// benchJSON is what both benches answer with --json.
type benchJSON struct {
	bench.Result
	bench.Settings
}

func (a *App) benchFlat(g *globals) *cobra.Command {
	return a.benchCommand(g, &cobra.Command{
		Use:   "flat",
		Short: "Benchmark independent jobs",
		Long: `Measure how fast independent jobs are claimed, run and settled.

Use this figure to compare with other job queues on the same machine and PostgreSQL server. Choose
--jobs so that the run takes at least ten seconds. See also "coppice bench --help".`,
		Example: `  coppice bench flat
  coppice bench flat --jobs 200000 --no-history
  coppice bench flat --json | jq .jobs_per_second`,
	}, 0, false)
}

func (a *App) benchTrees(g *globals) *cobra.Command {
	return a.benchCommand(g, &cobra.Command{
		Use:   "trees",
		Short: "Benchmark trees of one level",
		Long: `Measure the throughput of trees in which a root reads the results of all its children.

Compare with "coppice bench flat" to see the cost of counters, results and finalizers. --jobs
includes the roots and is rounded up to whole trees. See also "coppice bench --help".`,
		Example: `  coppice bench trees
  coppice bench trees --jobs 50000 --children 1000
  coppice bench trees --json | jq .jobs_per_second`,
	}, 10, false)
}

func (a *App) benchStream(g *globals) *cobra.Command {
	return a.benchCommand(g, &cobra.Command{
		Use:   "stream",
		Short: "Benchmark one large tree with streamed children",
		Long: `Measure the time and memory used by one large tree whose children are streamed in chunks.

A worker runs the children as they arrive. The root runs last and reads every result. --jobs
includes the root. See also "coppice bench --help".`,
		Example: `  coppice bench stream --jobs 1000000
  coppice bench stream --json | jq .peak_memory_bytes`,
	}, 0, true)
}

// benchCommand gives cmd its flags and its run. Only trees have children, as many as that by default.
func (a *App) benchCommand(g *globals, cmd *cobra.Command, children int, stream bool) *cobra.Command {
	var asJSON bool
	o := bench.Options{Stream: stream}
	flags := cmd.Flags()
	flags.IntVar(&o.Jobs, "jobs", 100_000, "total number of jobs")
	if children > 0 {
		flags.IntVar(&o.Children, "children", children, "number of children per tree")
	}
	if children == 0 && !stream {
		flags.IntVar(&o.Groups, "groups", 0, "number of groups; each runs one job at a time")
	}
	flags.IntVar(&o.MaxRunning, "max-running", engine.DefaultMaxRunning, "number of concurrent handlers")
	flags.BoolVar(&o.KeepNone, "no-history", false, "do not record finished jobs, which saves one insert per job")
	jsonFlag(cmd, &asJSON)
	cmd.Args = operands()
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		switch {
		case o.Jobs < 1 || o.Jobs > bench.MaxJobs:
			return usage(cmd, "invalid --jobs %d: expected 1 to %s; the default is 100000", o.Jobs, count(bench.MaxJobs))
		case stream && o.Jobs < 2:
			return usage(cmd, "--jobs must be at least 2: a root and one child")
		case children > 0 && (o.Children < 1 || o.Children > bench.MaxChildren):
			return usage(cmd, `invalid --children %d: expected 1 to %s; for jobs without children, use "coppice bench flat"`,
				o.Children, count(bench.MaxChildren))
		case o.Groups < 0 || o.Groups > bench.MaxChildren:
			return usage(cmd, "invalid --groups %d: expected 0 to %s", o.Groups, count(bench.MaxChildren))
		case o.MaxRunning < 1 || o.MaxRunning > 10_000:
			return usage(cmd, "invalid --max-running %d: expected 1 to 10,000; the default is %d", o.MaxRunning, engine.DefaultMaxRunning)
		}
		out, err := a.measure(cmd.Context(), g, o)
		if err != nil {
			return err
		}
		if asJSON {
			return a.writeJSON(out)
		}
		return a.writeFacts(benchFacts(out)...)
	}
	return cmd
}

func (a *App) measure(ctx context.Context, g *globals, o bench.Options) (out benchJSON, err error) {
	err = a.inBenchSchema(ctx, g, &out.Settings, func(ctx context.Context, client *engine.Client) (err error) {
		watch := benchMeter{first: "insert", second: "work  "}
		o.Progress = watch.follow(a, o.Total())
		out.Result, err = bench.Run(ctx, client, o)
		watch.end(err == nil)
		return err
	})
	return out, err
}

// inBenchSchema runs a bench in a schema of its own, and reads the settings that matter to it.
func (a *App) inBenchSchema(ctx context.Context, g *globals, settings *bench.Settings, run func(context.Context, *engine.Client) error) error {
	g.prepare = true
	db, err := a.connect(ctx, g)
	if err != nil {
		return err
	}
	defer db.close(ctx)
	if *settings, err = bench.ReadSettings(ctx, db.pool); err != nil {
		return err
	}
	err = bench.WithSchema(ctx, db.pool, func(ctx context.Context) error {
		client, err := engine.NewClient(db.pool, engine.ClientConfig{Schema: bench.Schema})
		if err != nil {
			return err
		}
		return errors.Join(run(ctx, client), client.Close(context.WithoutCancel(ctx)))
	})
	var pg *pgconn.PgError
	switch {
	case ctx.Err() != nil:
		if errors.Is(err, bench.ErrLeft) {
			fmt.Fprintln(a.Err, "interrupted:", err)
		} else {
			fmt.Fprintln(a.Err, "interrupted: no result; nothing was left in the database")
		}
		return ctx.Err()
	case errors.As(err, &pg) && pg.Code == "42501": // insufficient privilege
		return fmt.Errorf("%w; the benchmark creates its own schema: GRANT CREATE ON DATABASE to this role, or omit "+
			"--database-url and %s to use the private PostgreSQL", err, databaseEnv)
	}
	return err
}

// benchMeter shows the two halves of a run.
type benchMeter struct {
	first, second string // what they are called
	insert, drain *meter
}

func (m *benchMeter) follow(a *App, total int) func(inserted, ran int) {
	m.insert = a.newMeter(m.first, int64(total))
	return func(inserted, ran int) {
		if inserted < total {
			m.insert.set(int64(inserted))
			return
		}
		if m.drain == nil {
			m.insert.end(true)
			m.drain = a.newMeter(m.second, int64(total))
		}
		m.drain.set(int64(ran))
	}
}

func (m *benchMeter) end(well bool) {
	if m.drain != nil {
		m.drain.end(well)
		return
	}
	m.insert.end(well)
}

func benchFacts(b benchJSON) []fact {
	jobs := plural(b.Jobs, "job", "jobs")
	if b.Trees > 0 {
		jobs += fmt.Sprintf(" in %s of %s, %s read", plural(b.Trees, "tree", "trees"),
			plural(b.Children, "child", "children"), plural(b.ResultsRead, "result", "results"))
	}
	history := "kept"
	if !b.History {
		history = "none"
	}
	before := ", before the clock started"
	if b.Workload == "stream" {
		before = ", while others ran"
	}
	return []fact{
		{"jobs", jobs + "; each ran once"},
		{"rate", count(int64(b.JobsPerSecond)) + " jobs per second"},
		{"time", fmt.Sprintf("%.2fs", b.Seconds)},
		{"insert", fmt.Sprintf("%.2fs, %s jobs per second%s", b.InsertSeconds, count(int64(b.InsertsPerSecond)), before)},
		{"worker", fmt.Sprintf("1, with up to %s; history %s", plural(b.MaxRunning, "handler", "handlers"), history)},
		{"server", serverFact(b.Settings)},
		{"client", hereFact(b.Settings)},
		{"memory", peak(b.PeakMemoryBytes)},
	}
}

// peak says how much memory the process took at most.
func peak(bytes uint64) string {
	if bytes == 0 {
		return ""
	}
	return size(int64(bytes)) + " peak (this process)"
}

func serverFact(b bench.Settings) string {
	return fmt.Sprintf("PostgreSQL %s\nsynchronous_commit %s, fsync %s, full_page_writes %s\nshared_buffers %s, max_wal_size %s",
		b.PostgreSQL, b.SynchronousCommit, b.Fsync, b.FullPageWrites, b.SharedBuffers, b.MaxWALSize)
}

func hereFact(b bench.Settings) string {
	return fmt.Sprintf("%s, %s, GOMAXPROCS %d, at most %s", b.Go, b.Platform, b.GOMAXPROCS,
		plural(b.PoolConnections, "connection", "connections"))
}
