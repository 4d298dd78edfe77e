package engine

import (
	"context"
	"sync"

	"github.com/coppicehq/coppice/engine/internal/batcher"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/enqueue"
	"github.com/coppicehq/coppice/tree"
)

// keyedInserter batches inserts of single jobs with dedup keys (docs/internals/settle.md, Inserts). They have their own
// batches, so that other inserts never wait for a key.
type keyedInserter struct {
	db      *pgdb.DB
	batcher insertBatcher

	mu    sync.Mutex     // protects following field
	alone map[string]int // inserts in flight outside batches, by key
}

func newKeyedInserter(db *pgdb.DB) *keyedInserter {
	return &keyedInserter{db: db, alone: map[string]int{}, batcher: insertBatcher{
		Name: "insert jobs", MaxRows: maxBatchedJobs, MaxBytes: maxBatchedBytes,
		MaxWait: batcher.DefaultMaxWait, Disabled: db.PoolHasPrepareHook(), Size: sizeOf,
		Exec: func(ctx context.Context, plans []*tree.Plan) ([][]enqueue.Inserted, error) {
			return enqueue.InsertKeyedBatch(ctx, db, plans)
		},
	}}
}

// insert writes a plan for which [enqueue.IsOneKeyed] is true. If its batch gives no result, it runs alone, and may then
// wait for its key for as long as that takes. Meanwhile the key stays out of batches, each of which it would break up.
func (k *keyedInserter) insert(ctx context.Context, plan *tree.Plan) ([]enqueue.Inserted, error) {
	key := plan.Specs[0].DedupKey
	if !k.batcher.Disabled && !k.isAlone(key) {
		if out, err := k.batcher.Do(ctx, plan); out != nil || err != nil {
			return out, err
		}
		ctx = pgdb.AfterFirstTry(ctx)
	}
	k.countAlone(key, 1)
	defer k.countAlone(key, -1)
	return enqueue.Insert(ctx, k.db, plan)
}

func (k *keyedInserter) isAlone(key string) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.alone[key] > 0
}

func (k *keyedInserter) countAlone(key string, n int) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.alone[key] += n; k.alone[key] == 0 {
		delete(k.alone, key)
	}
}
