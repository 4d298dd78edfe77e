//go:build unix

package chaos_test

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"testing"

	"github.com/coppicehq/coppice/internal/testutil/testdb"
)

// Environment variables.
const (
	longEnv    = "COPPICE_CHAOS"         // set: the long form
	outageEnv  = "COPPICE_OUTAGE"        // the duration of the outage in a test that runs alone
	workerEnv  = "COPPICE_CHAOS_WORKER"  // the URL of the database that this process is a worker of
	leaseEnv   = "COPPICE_CHAOS_LEASE"   // that worker's lease; unset: shortLease
	journalEnv = "COPPICE_CHAOS_JOURNAL" // the worker's journal; unset: none
	ledgerEnv  = "COPPICE_CHAOS_LEDGER"  // the file that once-only effects write to
	reaperEnv  = "COPPICE_CHAOS_REAPER"  // set: the process also runs a reaper

	riskyEnv     = "COPPICE_CHAOS_RISKY"     // set: the worker runs jobs that may crash it
	schedulerEnv = "COPPICE_CHAOS_SCHEDULER" // set: the process runs a scheduler instead of a worker

	clusterEnv = "COPPICE_CLUSTER"        // set: only the test on a cluster is to run
	hostEnv    = "COPPICE_CHAOS_HOST"     // the name of the cluster's worker host that this process is
	ownPoolEnv = "COPPICE_CHAOS_OWN_POOL" // set: that host opens its pool itself
)

func TestMain(m *testing.M) {
	url := os.Getenv(workerEnv)
	if url == "" {
		if flag.Parse(); testing.Short() {
			return // fault injection is slow: .ci/run crash runs it
		}
		if os.Getenv(clusterEnv) != "" {
			os.Exit(m.Run()) // it has servers of its own
		}
		testdb.Main(m)
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	run := workerProcess
	if os.Getenv(schedulerEnv) != "" {
		run = schedulerProcess
	}
	if os.Getenv(riskyEnv) != "" {
		run = riskyProcess
	}
	if os.Getenv(hostEnv) != "" {
		run = hostProcess
	}
	if err := run(ctx, url); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1) //nolint:gocritic // nothing is left to clean up
	}
	os.Exit(0)
}

// long reports whether the long form was requested.
func long() bool { return os.Getenv(longEnv) != "" }

// byMode returns the value for the current form, short or long.
func byMode[T any](short, longer T) T {
	if long() {
		return longer
	}
	return short
}
