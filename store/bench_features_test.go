package store_test

import (
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/tree"
)

// These benchmarks compare two databases. They take turns batch by batch, so that a machine whose speed drifts slows
// both alike, and report the time of the second as a multiple of the first's.

const (
	batchJobs      = 1_000
	backlogBatches = 20
)

// feed is a queue with a steady backlog.
type feed struct {
	*drainer
	groups int // that its jobs are of, in turn; 0: none
	next   int
}

func newFeed(b *testing.B, groups int) *feed {
	b.Helper()
	return &feed{drainer: newDrainer(newKit(b)), groups: groups}
}

func (f *feed) addBatch() {
	nodes := singles(batchJobs)
	for i := 0; f.groups > 0 && i < len(nodes); i++ {
		nodes[i] = tree.New(task{}, tree.Group(strconv.Itoa(f.next%f.groups)))
		f.next++
	}
	f.insert(nodes...)
}

func compareFeeds(b *testing.B, base, other *feed) {
	b.Helper()
	for _, f := range []*feed{base, other} {
		f.unvacuum() // it would come by for one of them alone
		for range backlogBatches {
			f.addBatch()
		}
		f.drain(2*batchJobs, completed) // plans its statements
		f.claiming, f.settling = 0, 0
	}
	for b.Loop() {
		for _, f := range []*feed{base, other} {
			f.addBatch()
			f.drain(batchJobs, completed)
		}
	}
	b.ReportMetric(float64(other.claiming)/float64(base.claiming), "claim-ratio")
	b.ReportMetric(float64(other.claiming+other.settling)/float64(base.claiming+base.settling), "drain-ratio")
}

// BenchmarkUnusedIndexes drains plain jobs without the indexes of a feature, and with them. "none" shows the noise.
func BenchmarkUnusedIndexes(b *testing.B) {
	for _, feature := range []struct {
		name    string
		indexes []string
	}{
		{"none", nil},
		{"groups", []string{"jobs_group", "jobs_group_parked"}},
		{"limits", []string{"jobs_limit_running", "jobs_limit_parked"}},
		{"dedup", []string{"jobs_dedup", "jobs_child"}},
	} {
		b.Run(feature.name, func(b *testing.B) {
			without := newFeed(b, 0)
			for _, index := range feature.indexes {
				without.exec(`DROP INDEX coppice.` + index)
			}
			compareFeeds(b, without, newFeed(b, 0))
		})
	}
}

func BenchmarkTenThousandGroups(b *testing.B) {
	const groups = 10_000
	b.Run("against=no-groups", func(b *testing.B) { compareFeeds(b, newFeed(b, 0), newFeed(b, groups)) })
	b.Run("against=1000-groups", func(b *testing.B) { compareFeeds(b, newFeed(b, 1_000), newFeed(b, groups)) })
	b.Run("blocked-before-plain-jobs", func(b *testing.B) {
		f := newFeed(b, groups)
		for range 2 * groups / batchJobs { // the first of each group keeps running, and the second is parked behind it
			f.addBatch()
			f.claim(f.request.WorkerID, tree.DefaultQueue, batchJobs)
		}
		require.Equal(b, groups, f.number(`SELECT count(*) FROM coppice.jobs WHERE parked`))
		f.groups = 0
		compareFeeds(b, newFeed(b, 0), f)
	})
}
