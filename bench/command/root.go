// Package command is the command line of the benchmarks.
package command

import "github.com/spf13/cobra"

// Root returns the root command.
func Root() *cobra.Command {
	root := &cobra.Command{
		Use:   "bench",
		Short: "Measure Coppice and other job systems side by side",
		Long: `Measure Coppice and other job systems side by side, on this machine.

"bench run" starts a private PostgreSQL, and a Redis if a peer needs it, runs every workload on every peer in turn,
and prints tables. The servers listen only on unix sockets or the loopback address, and are removed at the end, even
after Ctrl-C. bench/README.md describes the method, and bench/RESULTS.md has the results.`,
		SilenceErrors: true,
		SilenceUsage:  true,
	}
	root.AddCommand(run(), pairs(), costs(), graphs(), footprint(), side(), show(), page(), list())
	return root
}
