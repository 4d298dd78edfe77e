package cli

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/bench"
)

// restoreJSON is what the bench of restores answers with --json.
type restoreJSON struct {
	bench.RestoreResult
	bench.Settings
}

func (a *App) benchRestore(g *globals) *cobra.Command {
	var asJSON bool
	o := bench.RestoreOptions{}
	cmd := &cobra.Command{
		Use:   "restore",
		Short: "Benchmark retrying dead letters",
		Long: `Measure how fast one retry restores trees in which every job is a dead letter.

A worker serves another queue throughout, and its latency is reported before and during the retry.
One small tree is restored first, so that statement planning is not measured. See also
"coppice bench --help".`,
		Example: `  coppice bench restore
  coppice bench restore --trees 1 --children 100000
  coppice bench restore --trees 1 --levels 1000 --json | jq .entries_per_second`,
		Args: operands(),
	}
	flags := cmd.Flags()
	flags.IntVar(&o.Trees, "trees", 1_000, "number of trees")
	flags.IntVar(&o.Children, "children", 99, "number of children per tree; 0 for independent jobs")
	flags.IntVar(&o.Levels, "levels", 0, "make each tree a chain of this many jobs instead")
	jsonFlag(cmd, &asJSON)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if o.Levels > 0 && !flags.Changed("children") {
			o.Children = 0
		}
		if err := o.Check(); err != nil {
			return usage(cmd, "%s", err)
		}
		var out restoreJSON
		err := a.inBenchSchema(cmd.Context(), g, &out.Settings, func(ctx context.Context, client *engine.Client) (err error) {
			watch := benchMeter{first: "fail   ", second: "restore"}
			o.Progress = watch.follow(a, o.Total())
			out.RestoreResult, err = bench.Restore(ctx, client, o)
			watch.end(err == nil)
			return err
		})
		if err != nil {
			return err
		}
		if asJSON {
			return a.writeJSON(out)
		}
		return a.writeFacts(restoreFacts(out)...)
	}
	return cmd
}

func restoreFacts(b restoreJSON) []fact {
	shape := plural(b.Children, "child", "children") + " each"
	if b.Levels > 0 {
		shape = plural(b.Levels, "level", "levels") + " each"
	}
	wait := func(l bench.Latency) string {
		return fmt.Sprintf("p50 %.1f ms, p99 %.1f ms, over %s", l.P50, l.P99, plural(l.Jobs, "job", "jobs"))
	}
	return []fact{
		{"entries", fmt.Sprintf("%s in %s, %s", plural(b.Entries, "dead letter", "dead letters"), plural(b.Trees, "tree", "trees"), shape)},
		{"rate", count(int64(b.EntriesPerSecond)) + " entries per second"},
		{"time", fmt.Sprintf("%.2fs; planning %.2fs", b.Seconds, b.PlanSeconds)},
		{"foreground", "before: " + wait(b.Before) + "\nduring: " + wait(b.During)},
		{"server", serverFact(b.Settings)},
		{"client", hereFact(b.Settings)},
		{"memory", restoreMemory(b.RestoreResult)},
	}
}

// restoreMemory says what bringing them back took, without what making them did.
func restoreMemory(b bench.RestoreResult) string {
	if b.PeakMemoryBytes == 0 {
		return ""
	}
	return fmt.Sprintf("%s peak during the restore, %s before (this process)", size(int64(b.PeakMemoryBytes)), size(int64(b.MemoryBytes)))
}
