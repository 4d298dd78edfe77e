package integration_test

import (
	"fmt"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// These benchmarks run the hot paths one call at a time, so ns/op is the work of client and server together. The
// test server does not wait for the disk. Compare two commits with benchstat: make bench-go.

// workload is what one iteration of a benchmark inserts.
type workload struct {
	name  string
	nodes []*tree.Node
}

func workloads() []workload {
	var trees, grouped []*tree.Node
	for range 10 {
		trees = append(trees, tree.New(storetest.Task{}, tree.OnDead(tree.Proceed)).Add(storetest.Tasks(99)...))
	}
	for n := range 1_000 {
		grouped = append(grouped, tree.New(storetest.Task{}, tree.Group(strconv.Itoa(n))))
	}
	return []workload{
		{"flat=1", storetest.Tasks(1)}, {"flat=50", storetest.Tasks(50)}, {"flat=1000", storetest.Tasks(1_000)}, {"trees=10x100", trees}, {"groups=1000", grouped},
	}
}

// forWorkloads runs a benchmark for each workload, on a database of its own.
func forWorkloads(b *testing.B, run func(b *testing.B, k *storetest.Fixture, plan *tree.Plan)) {
	b.Helper()
	for _, w := range workloads() {
		b.Run(w.name, func(b *testing.B) {
			plan := storetest.PlanOf(b, w.nodes...)
			b.ReportAllocs()
			run(b, storetest.New(b), plan)
			b.ReportMetric(float64(b.Elapsed())/float64(b.N*len(plan.Specs)), "ns/job")
		})
	}
}

// drainer claims and settles as a worker's fetcher does, and sums the time spent on each.
type drainer struct {
	*storetest.Fixture
	request            storetest.Request
	outcomes           []settle.Outcome
	claiming, settling time.Duration
}

func newDrainer(k *storetest.Fixture) *drainer {
	return &drainer{Fixture: k, request: storetest.ClaimRequest(k.Worker(), tree.DefaultQueue, 1_000)}
}

// drain ends n jobs.
func (d *drainer) drain(n int, end func(*claim.Claim) settle.Outcome) {
	for n > 0 {
		began := time.Now()
		got, err := storetest.Claim(d.T.Context(), d, d.request)
		d.claiming += time.Since(began)
		require.NoError(d.T, err)
		require.NotEmpty(d.T, got.Jobs)
		d.request.Keyed, d.request.Saturated, d.request.Buffer = got.Keyed, got.Saturated, got.Jobs
		d.outcomes = d.outcomes[:0]
		for i := range got.Jobs {
			d.outcomes = append(d.outcomes, end(&got.Jobs[i]))
		}
		began = time.Now()
		d.MustSettle(d.request.WorkerID, d.outcomes...)
		d.settling += time.Since(began)
		n -= len(got.Jobs)
	}
}

func BenchmarkInsert(b *testing.B) {
	forWorkloads(b, func(b *testing.B, k *storetest.Fixture, plan *tree.Plan) {
		b.Helper()
		for b.Loop() {
			_, err := k.Insert(b.Context(), plan)
			require.NoError(b, err)
		}
	})
}

func BenchmarkClaimAndSettle(b *testing.B) {
	forWorkloads(b, func(b *testing.B, k *storetest.Fixture, plan *tree.Plan) {
		b.Helper()
		d := newDrainer(k)
		for b.Loop() {
			b.StopTimer()
			_, err := k.Insert(b.Context(), plan)
			require.NoError(b, err)
			b.StartTimer()
			d.drain(len(plan.Specs), storetest.Completed)
		}
		jobs := float64(b.N * len(plan.Specs))
		b.ReportMetric(float64(d.claiming)/jobs, "claim-ns/job")
		b.ReportMetric(float64(d.settling)/jobs, "settle-ns/job")
	})
}

func BenchmarkBulkRestore(b *testing.B) {
	const jobs = 5_000
	for _, size := range []int{1, 5, jobs} {
		b.Run(fmt.Sprintf("trees=%dx%d", jobs/size, size), func(b *testing.B) {
			k := storetest.New(b)
			d, nodes := newDrainer(k), storetest.Tasks(jobs/size)
			for i := 0; size > 1 && i < len(nodes); i++ {
				nodes[i] = tree.New(storetest.Task{}, tree.OnDead(tree.Proceed)).Add(storetest.Tasks(size - 1)...)
			}
			spec := bulk.Spec{Kind: dlq.BulkRetry, Filter: deadletter.DeadFilter{Queue: tree.DefaultQueue}}
			b.ReportAllocs()
			for b.Loop() {
				b.StopTimer()
				k.Exec(`TRUNCATE coppice.jobs, coppice.dead_jobs`)
				k.MustInsert(nodes...)
				d.drain(jobs, storetest.Dead)
				b.StartTimer()
				op, err := bulk.Start(b.Context(), pgdb.Of(k), spec, store.By{Actor: "bench"})
				require.NoError(b, err)
				for !op.State.Ended() {
					step, err := bulk.Step(b.Context(), pgdb.Of(k), op.ID)
					require.NoError(b, err)
					op = &step.Bulk
				}
				require.EqualValues(b, jobs, op.Jobs)
			}
			b.ReportMetric(float64(b.Elapsed())/float64(b.N*jobs), "ns/job")
		})
	}
}
