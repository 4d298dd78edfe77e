// Package command is the command line of the benchmarks.
package command

import "github.com/spf13/cobra"

// Root is the command with all others below it.
func Root() *cobra.Command {
	root := &cobra.Command{
		Use:   "bench",
		Short: "Measure Coppice and other job systems side by side",
		Long: `Measure Coppice and other job systems side by side, on this machine.

"bench run" starts a PostgreSQL of its own, and a Redis where a peer needs it, has every peer do every workload in
turn, and prints tables. All of it is on unix sockets or the loopback address, and gone when it ends, also after
Ctrl-C. bench/README.md describes the method, and bench/RESULTS.md has the results.`,
		SilenceErrors: true,
		SilenceUsage:  true,
	}
	root.AddCommand(run(), show(), page(), list())
	return root
}
