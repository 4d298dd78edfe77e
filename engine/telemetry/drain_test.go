package telemetry_test

import (
	"context"
	"fmt"
	"math"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/telemetry"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
)

const drainJobs = 30_000

// cost is what a drain took, in microseconds per job.
type cost struct{ time, cpu float64 }

// BenchmarkDrain drains a queue with and without metrics, in alternating order. Each iteration is one pair, and the results
// are medians. With metrics, every drain is scraped once. The gauges cost the same at any rate of jobs; see BenchmarkScrape.
func BenchmarkDrain(b *testing.B) {
	k := storetest.New(b)
	k.DisableAutovacuum()
	drain(b, k, true) // creates partitions and prepares statements
	results := map[string][]float64{}
	for pair := 0; b.Loop(); pair++ {
		costs := map[bool]cost{}
		for _, with := range []bool{pair%2 == 0, pair%2 != 0} {
			costs[with] = drain(b, k, with)
		}
		with, without := costs[true], costs[false]
		for unit, value := range map[string]float64{
			"time-ratio": with.time / without.time, "cpu-ratio": with.cpu / without.cpu,
			"µs/job-with": with.time, "µs/job-without": without.time, "cpu-µs/job-with": with.cpu, "cpu-µs/job-without": without.cpu,
		} {
			results[unit] = append(results[unit], value)
		}
	}
	for unit, values := range results {
		slices.Sort(values)
		b.ReportMetric((values[(len(values)-1)/2]+values[len(values)/2])/2, unit)
	}
	b.Logf("time ratios: %.2f", results["time-ratio"])
}

func drain(b *testing.B, k *storetest.Fixture, withMetrics bool) cost {
	b.Helper()
	k.Exec(`TRUNCATE coppice.jobs, coppice.history`)
	k.Exec(`INSERT INTO coppice.jobs (id, root_id, state, queue, kind, args)
		SELECT id, id, 'ready', 'default', 'step', '{}' FROM (SELECT nextval('coppice.job_ids') AS id FROM generate_series(1, $1::integer)) s`,
		drainJobs)
	k.Exec(`VACUUM ANALYZE coppice.jobs`)
	client, err := engine.NewClient(k.DB.Pool, engine.ClientConfig{})
	require.NoError(b, err)
	var tel *telemetry.Telemetry
	if withMetrics {
		tel, err = telemetry.New(client, telemetry.Config{SkipGauges: true})
		require.NoError(b, err)
	}
	var ran atomic.Int64
	var scraping sync.WaitGroup
	all, registry := make(chan struct{}), engine.NewRegistry()
	engine.MustWork(registry, func(context.Context, *engine.Job[step]) (*int, error) {
		switch n := ran.Add(1); {
		case n == drainJobs/2 && withMetrics:
			scraping.Go(func() { get(tel.MetricsHandler()) })
		case n == drainJobs:
			close(all)
		}
		return nil, nil
	})
	w, err := engine.NewWorker(client, registry, engine.WorkerConfig{})
	require.NoError(b, err)

	began, cpu := time.Now(), machineCPU()
	require.NoError(b, w.Start(b.Context()))
	<-all
	require.NoError(b, w.Stop(b.Context()))
	scraping.Wait()
	took := cost{time.Since(began).Seconds() * 1e6 / drainJobs, (machineCPU() - cpu) * 1e6 / drainJobs}
	if withMetrics {
		require.Contains(b, get(tel.MetricsHandler()).Body.String(),
			fmt.Sprintf(`outcome="completed",queue="default",schema="coppice"} %d`, drainJobs))
	}
	return took
}

// BenchmarkScrape reads the gauges of a queue that is too long to count.
func BenchmarkScrape(b *testing.B) {
	k := storetest.New(b)
	k.Exec(`INSERT INTO coppice.jobs (id, root_id, state, queue, kind, args)
		SELECT id, id, 'ready', 'default', 'step', '{}' FROM generate_series(1, 100000) id`)
	client, err := engine.NewClient(k.DB.Pool, engine.ClientConfig{})
	require.NoError(b, err)
	tel, err := telemetry.New(client, telemetry.Config{MaxAge: -1})
	require.NoError(b, err)
	for b.Loop() {
		require.Contains(b, get(tel.MetricsHandler()).Body.String(), `coppice_count_capped{count="jobs",schema="coppice"} 1`)
	}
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
