package enginetest_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine/enginetest"
)

// cpuMeter adds up the CPU time of this process, and of the private server that it has started.
type cpuMeter struct{ client, server float64 } // in ms

// readCPU includes the processes that have ended. Linux counts in steps of 10 ms, so an average needs many iterations.
func readCPU(b *testing.B) (used cpuMeter) {
	self := strconv.Itoa(os.Getpid())
	for pids := []string{self}; len(pids) > 0; pids = pids[1:] {
		stat, err := os.ReadFile("/proc/" + pids[0] + "/stat")
		if err != nil {
			return readCPU(b) // its time has moved to its parent
		}
		var user, system, childUser, childSystem float64
		_, err = fmt.Sscan(strings.Join(strings.Fields(string(stat))[13:17], " "), &user, &system, &childUser, &childSystem)
		require.NoError(b, err)
		used.server += 10 * (childUser + childSystem)
		if pids[0] == self {
			used.client = 10 * (user + system)
		} else {
			used.server += 10 * (user + system)
		}
		// A new process has used less than a step, which would always be rounded down.
		var exact float64
		schedstat, _ := os.ReadFile("/proc/" + pids[0] + "/schedstat")
		if _, err := fmt.Sscan(string(schedstat), &exact); err == nil && exact > 0 && pids[0] != self {
			used.server += exact/1e6 - 10*(user+system)
		}
		lists, _ := filepath.Glob("/proc/" + pids[0] + "/task/*/children")
		for _, list := range lists {
			children, _ := os.ReadFile(list)
			pids = append(pids, strings.Fields(string(children))...)
		}
	}
	return used
}

func (m *cpuMeter) measure(b *testing.B, f func()) {
	before := readCPU(b)
	f()
	after := readCPU(b)
	m.client += after.client - before.client
	m.server += after.server - before.server
}

func (m *cpuMeter) report(b *testing.B, name string) {
	require.Positive(b, m.server, "another program has started the server; use a COPPICE_CACHE_DIR of your own")
	b.ReportMetric(m.client/float64(b.N), name+"-client-ms")
	b.ReportMetric(m.server/float64(b.N), name+"-server-ms")
}

// delayedCleanups lets a benchmark end an Env in each iteration.
type delayedCleanups struct {
	testing.TB
	cleanups []func()
}

func (d *delayedCleanups) Cleanup(f func()) { d.cleanups = append(d.cleanups, f) }

func (d *delayedCleanups) run() {
	for _, f := range slices.Backward(d.cleanups) {
		f()
	}
}

// BenchmarkCPUOfNew reports the CPU time of New and of the test's end, once the template or a spare schema exists.
func BenchmarkCPUOfNew(b *testing.B) {
	run := func(b *testing.B, config enginetest.Config) {
		require.Empty(b, runFake(func(t testing.TB) { enginetest.New(t, nil, config) }).failures)
		var setup, end cpuMeter
		for b.Loop() {
			test := &delayedCleanups{TB: b}
			setup.measure(b, func() { enginetest.New(test, nil, config) })
			end.measure(b, test.run)
		}
		setup.report(b, "new")
		b.ReportMetric((end.client+end.server)/float64(b.N), "end-ms")
	}
	b.Run("PrivateServerStopped", func(b *testing.B) { run(b, enginetest.Config{}) })
	owner := privateEnv(b)
	b.Run("PrivateServerRunning", func(b *testing.B) { run(b, enginetest.Config{}) })
	b.Run("DatabaseURL", func(b *testing.B) { run(b, enginetest.Config{DatabaseURL: owner.URL()}) })
	b.Run("Pool", func(b *testing.B) { run(b, enginetest.Config{Pool: owner.Pool()}) })
}

// BenchmarkCPUOfReset reports the CPU time of a reset after a test with a few finished, dead and live jobs.
func BenchmarkCPUOfReset(b *testing.B) {
	env := enginetest.New(b, handlers(), enginetest.Config{Pool: privateEnv(b).Pool()})
	env.Reset(b)
	var used cpuMeter
	for b.Loop() {
		leaveJobs(b, env)
		used.measure(b, func() { env.Reset(b) })
	}
	used.report(b, "reset")
}
