package enqueue_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/enqueue"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/tree"
)

// BenchmarkUniqueJobs inserts, claims and completes jobs of each variant in turn, and reports ratios of their median times. The variants
// that end in "before" run on a schema without the trigger and the check for kept keys.
func BenchmarkUniqueJobs(b *testing.B) {
	for _, size := range []int{1, 200} {
		b.Run(fmt.Sprint("batch=", size), func(b *testing.B) {
			none := func(string) []tree.Option { return nil }
			keyed := func(id string) []tree.Option { return []tree.Option{tree.Dedup(id)} }
			variants := map[string]func() time.Duration{
				"plain-before": timedJobs(b, size, true, none),
				"plain":        timedJobs(b, size, false, none),
				"key-before":   timedJobs(b, size, true, keyed),
				"key":          timedJobs(b, size, false, keyed),
				"args":         timedJobs(b, size, false, func(string) []tree.Option { return []tree.Option{tree.DedupByArgs()} }),
				"period":       timedJobs(b, size, false, func(id string) []tree.Option { return append(keyed(id), tree.DedupFor(time.Hour)) }),
			}
			times := map[string][]time.Duration{}
			for b.Loop() {
				for name, run := range variants {
					times[name] = append(times[name], run())
				}
			}
			median := func(name string) float64 {
				return slices.Sorted(slices.Values(times[name]))[len(times[name])/2].Seconds()
			}
			for name, base := range map[string]string{"plain": "plain-before", "key": "key-before", "args": "key", "period": "key"} {
				b.ReportMetric(median(name)/median(base), name+"/"+base)
			}
		})
	}
}

// timedJobs returns a function that takes new jobs through a database of their own.
func timedJobs(b *testing.B, size int, withoutKeptKeys bool, options func(id string) []tree.Option) func() time.Duration {
	b.Helper()
	k := storetest.New(b)
	if withoutKeptKeys {
		k.Exec(`DROP TRIGGER keep_key ON coppice.jobs`)
		k.Exec(`CREATE OR REPLACE FUNCTION coppice.withdraw_duplicates(inserted tid[], in_schema coppice.notify_flag DEFAULT true)
			RETURNS SETOF bigint LANGUAGE plpgsql ROWS 1 AS 'BEGIN END'`)
	}
	w := k.Worker()
	next := 0
	return func() time.Duration {
		nodes := make([]*tree.Node, size)
		for i := range nodes {
			next++
			nodes[i] = tree.New(storetest.Note{Text: fmt.Sprint(next)}, options(fmt.Sprint(next))...)
		}
		began := time.Now()
		_, err := enqueue.Insert(b.Context(), pgdb.Of(k.Store), storetest.PlanOf(b, nodes...))
		require.NoError(b, err)
		k.CompleteNext(w, tree.DefaultQueue, size)
		return time.Since(began)
	}
}
