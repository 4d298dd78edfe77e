package enqueue

import (
	"iter"
	"sync/atomic"

	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// chunkRows bounds the rows of one INSERT, and the keys of one lookup.
const chunkRows = 5_000

// chunkBytes bounds the text in one INSERT. A statement's parameters travel in one message, which the driver and the
// server copy several times, and which cannot exceed 1 GiB.
const chunkBytes = 4 << 20

type streamBytes struct{ atomic.Int64 }

// StreamBytes is the size of args at which a stream on db ends a chunk. Zero leaves that to the stream.
func StreamBytes(db *pgdb.DB) *atomic.Int64 { return &pgdb.StateOf[streamBytes](db).Int64 }

// specBytes returns the size of a spec's text, before any escaping.
func specBytes(s *tree.Spec) int {
	n := len(s.Args) + len(s.Kind) + len(s.Queue) + len(s.DedupKey) + len(s.ChildKey) + len(s.GroupKey) + len(s.LimitKey)
	for key, value := range s.Meta {
		n += len(key) + len(value)
	}
	for _, tag := range s.Tags {
		n += len(tag)
	}
	return n
}

// fitsOneChunk reports whether one statement can insert the whole plan.
func fitsOneChunk(plan *tree.Plan) bool {
	if len(plan.Specs) > chunkRows {
		return false
	}
	size := 0
	for i := range plan.Specs {
		size += specBytes(&plan.Specs[i])
	}
	return size <= chunkBytes
}

// chunks splits indexes of a plan's specs into parts for one statement each, in the same order.
func chunks(plan *tree.Plan, at []int) iter.Seq[[]int] {
	return func(yield func([]int) bool) {
		from, size := 0, 0
		for to, i := range at {
			next := specBytes(&plan.Specs[i])
			if to > from && (to-from == chunkRows || size+next > chunkBytes) {
				if !yield(at[from:to]) {
					return
				}
				from, size = to, 0
			}
			size += next
		}
		if from < len(at) {
			yield(at[from:])
		}
	}
}
