package citus_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/service"
	"github.com/coppicehq/coppice/internal/testutil/testcluster"
	"github.com/coppicehq/coppice/internal/testutil/testcpu"
	"github.com/coppicehq/coppice/tree"
)

// cpuTime returns what the processes of servers have used, including those that have ended.
func cpuTime(b *testing.B, servers ...*testcluster.Server) (used time.Duration) {
	b.Helper()
	for _, s := range servers {
		file, err := os.ReadFile(filepath.Join(s.Data, "postmaster.pid"))
		require.NoError(b, err)
		postmaster, _, _ := strings.Cut(string(file), "\n")
		pid, err := strconv.Atoi(postmaster)
		require.NoError(b, err)
		used += testcpu.Of(pid)
	}
	return used
}

// BenchmarkCPUPerJob measures the servers from the direct insert of a no-op job to its completion. Each node gets the same load
// in every cluster: 2,500 jobs a second in inserts of 100. The clusters run at the same time, so that noise affects all alike.
func BenchmarkCPUPerJob(b *testing.B) {
	testcluster.NeedCitus(b)
	const perInsert, insertsPerSecond = 100, 25
	var pending sync.WaitGroup
	handlers := engine.NewRegistry()
	engine.MustWork(handlers, func(context.Context, *engine.Job[tick]) (engine.None, error) {
		pending.Done()
		return engine.None{}, nil
	})
	produce := func(client *engine.Client, tenant string) {
		pace := time.NewTicker(time.Second / insertsPerSecond)
		defer pace.Stop()
		for range insertsPerSecond {
			jobs := make([]*tree.Node, perInsert)
			for i := range jobs {
				jobs[i] = tree.New(tick{})
			}
			pending.Add(perInsert)
			if _, err := client.ForTenant(tenant).InsertMany(b.Context(), jobs...); !assert.NoError(b, err) {
				pending.Add(-perInsert)
			}
			<-pace.C
		}
	}
	var clusters [3]*testcluster.Cluster
	var clients [3]*engine.Client
	load := func(i int) {
		for node := range clusters[i].Nodes {
			tenant := clusters[i].TenantOn(node + 1)
			pending.Go(func() { produce(clients[i], tenant) })
		}
	}
	for i := range clusters {
		clusters[i] = testcluster.New(b, i+1)
		queues := map[string]engine.QueueConfig{tree.DefaultQueue: {MaxRunning: 100 * (i + 1)}}
		clients[i] = runService(b, service.Config{Pool: clusters[i].Pool, Handlers: handlers, Worker: engine.WorkerConfig{Queues: queues}})
		load(i) // opens connections and prepares statements
		pending.Wait()
	}
	var coordinator, nodes [3]time.Duration
	for i, c := range clusters {
		coordinator[i], nodes[i] = cpuTime(b, c.Server), cpuTime(b, c.Nodes...)
	}
	for b.Loop() {
		for i := range clusters {
			load(i)
		}
		pending.Wait()
	}
	for i, c := range clusters {
		jobs := float64(b.N * len(c.Nodes) * perInsert * insertsPerSecond)
		b.ReportMetric(float64((cpuTime(b, c.Server)-coordinator[i]).Microseconds())/jobs, fmt.Sprintf("coordinator-µs/job-of-%d", i+1))
		b.ReportMetric(float64((cpuTime(b, c.Nodes...)-nodes[i]).Microseconds())/jobs, fmt.Sprintf("node-µs/job-of-%d", i+1))
	}
}
