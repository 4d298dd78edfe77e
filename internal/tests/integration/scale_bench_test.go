package integration_test

import (
	"fmt"
	"os"
	"runtime"
	"runtime/metrics"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/storetest"
)

// BenchmarkTreeOperations measures the time and client memory of every operation on one large tree:
//
//	go test ./internal/tests/integration -run '^$' -bench TreeOperations -benchtime 1x
//
// The variables below replace the sizes with a comma-separated list, or with none if they are empty.
func BenchmarkTreeOperations(b *testing.B) {
	k := storetest.New(b)
	for _, c := range []struct {
		shape           storetest.TreeShape
		variable, sizes string
	}{
		{storetest.ChainShape(), "COPPICE_BENCH_DEPTHS", "1000,10000"},
		{combShape(), "COPPICE_BENCH_COMB_DEPTHS", ""},
		{fanShape(), "COPPICE_BENCH_WIDTHS", "10000,100000"},
	} {
		if sizes, set := os.LookupEnv(c.variable); set {
			c.sizes = sizes
		}
		for _, word := range strings.Fields(strings.ReplaceAll(c.sizes, ",", " ")) {
			size, err := strconv.Atoi(word)
			require.NoError(b, err, c.variable)
			b.Run(fmt.Sprintf("%s=%d", c.shape.Name, size), func(b *testing.B) { benchmarkTree(b, k, c.shape, size) })
		}
	}
}

func benchmarkTree(b *testing.B, k *storetest.Fixture, shape storetest.TreeShape, size int) {
	b.Helper()
	var f *scaleTree
	measure := func(op treeOperation, keepsTree bool) {
		b.Run(op.name, func(b *testing.B) {
			b.ReportAllocs()
			b.StopTimer()
			own := &storetest.Fixture{Store: k.Store, T: b, DB: k.DB}
			var peak uint64
			for range b.N {
				if f == nil {
					f = newScaleTree(own, shape, size)
				}
				f.Fixture = own
				run := op.prepare(f)
				if !keepsTree {
					f = nil
				}
				stop := watchHeap()
				b.StartTimer()
				err := run(b.Context(), k.Store)
				b.StopTimer()
				peak = max(peak, stop())
				require.NoError(b, err)
			}
			b.ReportMetric(float64(peak), "peak-B")
		})
	}
	for _, op := range treeChanges() {
		measure(op, false)
	}
	for _, op := range treeReads() {
		measure(op, true)
	}
}

// watchHeap samples the heap every millisecond. stop returns how far it grew at most, uncollected garbage included.
func watchHeap() (stop func() uint64) {
	sample := []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}}
	heap := func() uint64 {
		metrics.Read(sample)
		return sample[0].Value.Uint64()
	}
	runtime.GC()
	start := heap()
	done, grown := make(chan struct{}), make(chan uint64)
	go func() {
		tick := time.NewTicker(time.Millisecond)
		defer tick.Stop()
		for peak := start; ; {
			select {
			case <-tick.C:
				peak = max(peak, heap())
			case <-done:
				grown <- max(peak, heap()) - start
				return
			}
		}
	}()
	return func() uint64 {
		close(done)
		return <-grown
	}
}
