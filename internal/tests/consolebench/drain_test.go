package consolebench_test

import (
	"context"
	"fmt"
	"math"
	"os"
	"runtime"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/internal/store/live/stats"
	"github.com/coppicehq/coppice/internal/store/upkeep/retention"
)

type noop struct{}

func (noop) Kind() string { return "noop" }

// cost is what a drain took.
type cost struct {
	seconds float64
	cpu     float64 // seconds, of the whole machine; NaN if unknown
}

func (b *bench) compareConsoles(t *testing.T) {
	client := b.client(t)
	b.compare(t, b.rows/5, func(with bool) cost {
		b.fill(t, b.rows/5)
		if !with {
			return b.drain(t, client, b.rows/5)
		}
		c, refresh, stop := b.openConsoles(t)
		defer stop()
		refresh()
		took := b.drain(t, client, b.rows/5)
		t.Logf("%d refreshes, %d of them shared; %d events", c.requests.Load(), c.shared.Load(), c.events.Load())
		return took
	})
}

// compareStatistics measures the workers' counting and writing in many short drains.
func (b *bench) compareStatistics(t *testing.T) {
	client, short := b.client(t), *b
	if b.measuring {
		short.pairs *= 4
	}
	const counted = `SELECT coalesce(sum(completed), 0)::bigint FROM coppice.queue_stats WHERE queue = 'drain' AND minutes = 1`
	short.compare(t, b.rows/100, func(with bool) cost {
		pgdb.StateOf[stats.Baseline](pgdb.Of(client.Store())).Store(!with)
		b.fill(t, b.rows/100)
		want := b.queryInt(t, counted)
		if with {
			want += int64(b.rows / 100)
		}
		took := b.drain(t, client, b.rows/100)
		require.Equal(t, want, b.queryInt(t, counted))
		return took
	})
}

// compare runs pairs of drains in alternating order, and prints the ratios of their costs.
func (b *bench) compare(t *testing.T, jobs int, drain func(with bool) cost) {
	t.Helper()
	var times, cpus []float64
	for pair := range b.pairs {
		costs := map[bool]cost{}
		for _, with := range []bool{pair%2 == 0, pair%2 != 0} {
			costs[with] = drain(with)
		}
		with, without, n := costs[true], costs[false], float64(jobs)
		t.Logf("with: %.0f jobs/s, %.1f µs of CPU a job; without: %.0f jobs/s, %.1f µs",
			n/with.seconds, 1e6*with.cpu/n, n/without.seconds, 1e6*without.cpu/n)
		times, cpus = append(times, with.seconds/without.seconds), append(cpus, with.cpu/without.cpu)
	}
	t.Logf("with ÷ without, median of %d pairs of %d jobs: time %.3f (%.3f to %.3f), CPU %.3f (%.3f to %.3f)", b.pairs, jobs,
		median(times), slices.Min(times), slices.Max(times), median(cpus), slices.Min(cpus), slices.Max(cpus))
}

// timeConsoles measures the CPU that the consoles use when there is no drain, but a change at every poll. It varies far less than
// the ratio of two drains.
func (b *bench) timeConsoles(t *testing.T) {
	period := 300 * time.Millisecond
	if b.measuring {
		period = 5 * time.Minute // the longest pause between refreshes
	}
	cpuPerSecond := func(d time.Duration) float64 {
		began, cpu := time.Now(), machineCPU()
		for ticks := time.Tick(min(period/60, 500*time.Millisecond)); time.Since(began) < d; <-ticks {
			b.exec(t, `INSERT INTO coppice.audit (action, actor) VALUES ('hold', 'bench')`)
		}
		return (machineCPU() - cpu) / time.Since(began).Seconds()
	}
	idle := cpuPerSecond(period / 10)
	c, refresh, stop := b.openConsoles(t)
	defer stop()
	refresh()
	used := cpuPerSecond(period) - idle
	t.Logf("without consoles: %.0f ms of CPU a second", 1000*idle)
	t.Logf("%d refreshes in %v, %d of them shared: %.0f ms more, %.1f%% of %d cores",
		c.requests.Load(), period, c.shared.Load(), 1000*used, 100*used/float64(runtime.NumCPU()), runtime.NumCPU())
}

// timeStatistics times the parts of the statistics alone, because their cost is below the variation between drains.
func (b *bench) timeStatistics(t *testing.T) {
	const batch = 100
	db, counter := pgdb.Of(b.store), &stats.Counter{Clock: time.Now}
	claims := slices.Repeat([]claim.Claim{{CreatedAt: time.Now()}}, batch)
	outcomes := slices.Repeat([]settle.Outcome{{Queue: "counted", End: settle.Completed}}, batch)
	b.exec(t, `DELETE FROM coppice.queue_stats WHERE queue = '' AND minutes = 1 AND starts_at > now() - interval '1 minute'`)
	began := time.Now()
	for range b.rows / batch {
		counter.Claimed("counted", claims)
		counter.Settled(outcomes, nil)
	}
	counted := time.Now()
	require.NoError(t, counter.Flush(t.Context(), db))
	flushed := time.Now()
	require.NoError(t, stats.Sample(t.Context(), db))
	t.Logf("counting: %v a job; a worker's write, every 10 s: %v; a reaper's sample, every minute: %v",
		counted.Sub(began)/time.Duration(b.rows), flushed.Sub(counted), time.Since(flushed))
}

func (b *bench) client(t *testing.T) *engine.Client {
	t.Helper()
	client, err := engine.NewClient(b.connect(t).Pool(), engine.ClientConfig{})
	require.NoError(t, err)
	_, err = retention.EnsurePartitions(t.Context(), pgdb.Of(client.Store()))
	require.NoError(t, err)
	return client
}

func (b *bench) exec(t *testing.T, sql string) {
	t.Helper()
	_, err := b.store.Pool().Exec(t.Context(), sql)
	require.NoError(t, err)
}

// fill inserts the jobs of a drain, and removes what is left of the one before.
func (b *bench) fill(t *testing.T, jobs int) {
	t.Helper()
	b.exec(t, fmt.Sprintf(`INSERT INTO coppice.jobs (id, root_id, state, queue, kind, args)
		SELECT id, id, 'ready', 'drain', 'noop', '{}' FROM (SELECT nextval('coppice.job_ids') AS id FROM generate_series(1, %d)) s`, jobs))
	b.exec(t, `VACUUM ANALYZE coppice.jobs`)
}

// drain runs the jobs with one worker, until the last outcome is committed.
func (b *bench) drain(t *testing.T, client *engine.Client, jobs int) cost {
	t.Helper()
	var ran atomic.Int64
	all, registry := make(chan struct{}), engine.NewRegistry()
	require.NoError(t, engine.Work(registry, func(context.Context, *engine.Job[noop]) (*int, error) {
		if ran.Add(1) == int64(jobs) {
			close(all)
		}
		return nil, nil
	}))
	w, err := engine.NewWorker(client, registry, engine.WorkerConfig{Queues: map[string]engine.QueueConfig{"drain": {}}})
	require.NoError(t, err)
	began, cpu := time.Now(), machineCPU()
	require.NoError(t, w.Start(t.Context()))
	<-all
	require.NoError(t, w.Stop(t.Context()))
	took := cost{time.Since(began).Seconds(), machineCPU() - cpu}
	require.EqualValues(t, jobs, ran.Load())
	return took
}

// machineCPU returns the CPU seconds that all processes have used, which includes the database server's. It needs Linux.
func machineCPU() float64 {
	text, _ := os.ReadFile("/proc/stat")
	var user, nice, system, idle, waiting, irq, softIRQ float64
	if _, err := fmt.Sscanf(string(text), "cpu %f %f %f %f %f %f %f", &user, &nice, &system, &idle, &waiting, &irq, &softIRQ); err != nil {
		return math.NaN()
	}
	return (user + nice + system + irq + softIRQ) / 100
}
