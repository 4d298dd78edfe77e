package storetest

import (
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// ExhaustRestores restores and kills dead letters until they reach the restore limit.
func (k *Fixture) ExhaustRestores(ids ...tree.ID) {
	k.T.Helper()
	for range store.MaxRestores {
		k.MustRestore(store.RestoreOptions{}, ids...)
		k.Kill(k.Worker(), tree.DefaultQueue, len(ids))
	}
}

// CountRestores records every departure from the dead-letter queue.
func (k *Fixture) CountRestores() {
	k.T.Helper()
	k.Exec(`CREATE TABLE restored (id bigint NOT NULL);
		CREATE FUNCTION note_restored() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN INSERT INTO restored
		VALUES (old.id); RETURN NULL; END $$;
		CREATE TRIGGER note_restored AFTER DELETE ON coppice.dead_jobs FOR EACH ROW EXECUTE FUNCTION note_restored()`)
}

// RequireRestoredOnce expects that n dead letters left the queue, each once.
func (k *Fixture) RequireRestoredOnce(n int) {
	k.T.Helper()
	require.Equal(k.T, n, k.QueryInt(`SELECT count(*) FROM restored`))
	require.Equal(k.T, n, k.QueryInt(`SELECT count(DISTINCT id) FROM restored`))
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
