package integration_test

import (
	"fmt"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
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
	groups   int // number of groups, assigned round-robin; 0 for none
	children int // of each root
	next     int
	end      func(*claim.Claim) settle.Outcome
}

func newFeed(b *testing.B, groups int) *feed {
	b.Helper()
	return &feed{drainer: newDrainer(storetest.New(b)), groups: groups, end: storetest.Completed}
}

func (f *feed) addBatch() {
	nodes := storetest.Tasks(batchJobs / (1 + f.children))
	for _, root := range nodes {
		root.Add(storetest.Tasks(f.children)...)
	}
	for i := 0; f.groups > 0 && i < len(nodes); i++ {
		nodes[i] = tree.New(storetest.Task{}, tree.Group(strconv.Itoa(f.next%f.groups)))
		f.next++
	}
	f.MustInsert(nodes...)
}

func compareFeeds(b *testing.B, base, other *feed) {
	b.Helper()
	for _, f := range []*feed{base, other} {
		f.DisableAutovacuum() // autovacuum might run on only one of the two
		for range backlogBatches {
			f.addBatch()
		}
		f.drain(2*batchJobs, f.end) // warms up the statement plans
		f.claiming, f.settling = 0, 0
	}
	for b.Loop() {
		for _, f := range []*feed{base, other} {
			f.addBatch()
			f.drain(batchJobs, f.end)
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
		{"groups", []string{"jobs_group", "jobs_group_parked", "jobs_unparked"}},
		{"limits", []string{"jobs_limit_running", "jobs_limit_parked"}},
		{"dedup", []string{"jobs_dedup", "jobs_child"}},
	} {
		b.Run(feature.name, func(b *testing.B) {
			without := newFeed(b, 0)
			for _, index := range feature.indexes {
				without.Exec(`DROP INDEX coppice.` + index)
			}
			compareFeeds(b, without, newFeed(b, 0))
		})
	}
}

// BenchmarkUnusedColumns measures what the NULL columns of progress and effects cost. The statements name them, so they
// cannot be dropped; the second database has as many again instead.
func BenchmarkUnusedColumns(b *testing.B) {
	for _, feature := range []struct{ name, columns string }{
		{"progress", "ADD progress2 real, ADD checkpoint2 json, ADD round_checkpoint2 json"},
		{"effects", "ADD effect2 text, ADD steps2 json"},
	} {
		b.Run(feature.name, func(b *testing.B) {
			more := newFeed(b, 0)
			more.Exec(`ALTER TABLE coppice.jobs ` + feature.columns + `; ALTER TABLE coppice.history ` + feature.columns)
			compareFeeds(b, newFeed(b, 0), more)
		})
	}
}

// BenchmarkUnusedAudit drains plain jobs without the audit table, and with it.
func BenchmarkUnusedAudit(b *testing.B) {
	without := newFeed(b, 0)
	without.Exec(`ALTER TABLE coppice.audit RENAME TO hidden`)
	defer without.Exec(`ALTER TABLE coppice.hidden RENAME TO audit`)
	compareFeeds(b, without, newFeed(b, 0))
}

// BenchmarkSettleByLocation drains with settles by id, and with settles by location.
func BenchmarkSettleByLocation(b *testing.B) {
	for _, children := range []int{0, 99} {
		b.Run(fmt.Sprint("children=", children), func(b *testing.B) {
			byID, byLocation := newFeed(b, 0), newFeed(b, 0)
			byID.children, byLocation.children = children, children
			byID.end = func(c *claim.Claim) settle.Outcome {
				e := storetest.Completed(c)
				e.Location = jobsql.Location{}
				return e
			}
			compareFeeds(b, byID, byLocation)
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
			f.MustClaim(f.request.WorkerID, tree.DefaultQueue, batchJobs)
		}
		require.Equal(b, groups, f.QueryInt(`SELECT count(*) FROM coppice.jobs WHERE parked`))
		f.groups = 0
		compareFeeds(b, newFeed(b, 0), f)
	})
}
