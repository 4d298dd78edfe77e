package storetest

import (
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/tree"
)

// ExhaustRestores restores and kills dead letters until they reach the restore limit.
func (k *Fixture) ExhaustRestores(ids ...tree.ID) {
	k.T.Helper()
	for range deadletter.MaxRestores {
		k.MustRestore(deadletter.RestoreOptions{}, ids...)
		k.Kill(k.Worker(), tree.DefaultQueue, len(ids))
	}
}

// FinishAll completes the jobs of some queues until none is ready.
func (k *Fixture) FinishAll(w tree.WorkerID, queues ...string) {
	k.T.Helper()
	for more := true; more; {
		more = false
		for _, queue := range queues {
			for _, c := range k.MustClaim(w, queue, 100) {
				k.MustSettle(w, Completed(&c))
				more = true
			}
		}
	}
}
