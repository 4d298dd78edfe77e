package archive_test

import (
	"bufio"
	"io"
	"runtime"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/tree"
)

// BenchmarkImport imports records of single jobs, each with a dedup key and one attempt. It reports their rate, and the largest live heap,
// which must not grow with their number.
func BenchmarkImport(b *testing.B) {
	for _, n := range []int{100_000, 1_000_000} {
		b.Run(strconv.Itoa(n), func(b *testing.B) {
			k := newFixture(b)
			k.InsertDead(k.w, 1, tree.Dedup("order-ID"))
			record := strings.Replace(k.purge(), `"id":1,"tree":1,`, `"id":ID,"tree":ID,`, 1)
			k.Exec(`SELECT setval('coppice.job_ids', 1e12::bigint)`)
			var heap uint64
			var batches int
			watch := func(dlq.Imported) {
				if batches++; batches%25 == 0 {
					var stats runtime.MemStats
					runtime.GC()
					runtime.ReadMemStats(&stats)
					heap = max(heap, stats.HeapAlloc)
				}
			}
			for first := 2; b.Loop(); first += n {
				got, err := k.letters.Import(b.Context(), storetest.Actor(), generate(record, first, n), dlq.ImportOptions{Progress: watch})
				require.NoError(b, err)
				require.EqualValues(b, n, got.Jobs)
			}
			b.ReportMetric(float64(n*b.N)/b.Elapsed().Seconds(), "records/s")
			b.ReportMetric(float64(heap)/1e6, "heap-MB")
		})
	}
}

// generate returns n copies of a record, with ascending numbers in place of ID.
func generate(record string, first, n int) io.Reader {
	r, w := io.Pipe()
	go func() {
		out := bufio.NewWriterSize(w, 1<<16)
		for id := first; id < first+n; id++ {
			_, _ = out.WriteString(strings.ReplaceAll(record, "ID", strconv.Itoa(id))) // Flush returns the error
		}
		w.CloseWithError(out.Flush())
	}()
	return r
}
