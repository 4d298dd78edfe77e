package integration_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/attempt"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/tree"
)

func TestAStepOfAChainStartsLikeAnyDependent(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	later := tree.Delay(time.Hour)
	ids := k.MustInsert(storetest.Tree(keyed("a"), keyed("b"), keyed("c a"), keyed("d a b"), keyed("e a", later), keyed("f a b", later)))
	k.Exec(`UPDATE coppice.jobs SET claim_seq = 1`)
	k.CompleteNext(w, "b", 1)
	k.CompleteNext(w, "a", 1)
	requireReady(k, "c d")
	row := func(id tree.ID) string {
		return k.QueryText(`SELECT (to_jsonb(j) - '{id,queue,child_key,meta}'::text[])::text FROM coppice.jobs j WHERE id = $1`, id)
	}
	require.JSONEq(t, row(ids[4]), row(ids[3]))
	require.JSONEq(t, row(ids[6]), row(ids[5]))

	k.MustInsert(storetest.Tree(keyed("x"), keyed("y x")))
	k.Exec(`ALTER FUNCTION coppice.unblock RENAME TO not_needed`)
	k.CompleteNext(w, "x", 1)
	k.Exec(`ALTER FUNCTION coppice.not_needed RENAME TO unblock`)
	requireReady(k, "c d y")
}

func TestAStepOfAChainStartsAlthoughItsRowMoves(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.MustInsert(storetest.Tree(keyed("a"), keyed("b a")))
	outcome := storetest.Completed(&k.MustClaim(w, "a", 1)[0])
	k.Exec(`ALTER FUNCTION coppice.unblock_after SET lock_timeout = 0`) // a busy machine may commit late
	commit := k.Lock(`UPDATE coppice.jobs SET priority = 1 WHERE id = $1`, ids[2])
	done := make(chan error, 1)
	go func() { done <- storetest.ErrorOf(k.Settle(t.Context(), w, []settle.Outcome{outcome})) }()
	k.WaitBlocked(1)
	commit()
	require.NoError(t, <-done)
	requireReady(k, "b")
}

func TestTheOnlyDependencyIsReadWithoutASearch(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.MustInsert(storetest.Tree(keyed("a"), keyed("b"), keyed("c a", tree.Meta(`"coppice.after`, `["b"]`)), keyed("d a b")))
	k.CompleteNext(w, "a", 1)
	k.CompleteNext(w, "b", 1)
	c, d := k.MustClaim(w, "c", 1)[0], k.MustClaim(w, "d", 1)[0]
	require.True(t, attempt.IsOnlyDependency(c.Meta, "a"))
	require.False(t, attempt.IsOnlyDependency(c.Meta, "b"))
	require.False(t, attempt.IsOnlyDependency(d.Meta, `a\",\"b`))

	read := func(parent tree.ID) []attempt.Input {
		found, err := attempt.Inputs(t.Context(), pgdb.Of(k.Store), attempt.InputsQuery{Job: c.ID, Key: "a", Parent: parent})
		require.NoError(t, err)
		return found[0]
	}
	require.Len(t, read(0), 1)
	require.Equal(t, read(0), read(ids[0]))
	k.MustSettle(w, storetest.Completed(&c))
	require.Empty(t, read(ids[0]))
}

func TestACompletionAssignsNoColumnThatATriggerWatches(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.MustInsert(storetest.Tree(keyed("a")))
	outcome := storetest.Completed(&k.MustClaim(w, "a", 1)[0])
	watched := k.QueryText(`SELECT string_agg(DISTINCT attname, ', ') FROM pg_trigger
		JOIN pg_attribute ON attrelid = tgrelid AND attnum = ANY (tgattr) WHERE tgrelid = 'coppice.jobs'::regclass`)
	k.Exec(`CREATE FUNCTION coppice.refuse() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE 'a watched column is assigned'; END $$`)
	k.Exec(`CREATE TRIGGER refuse AFTER UPDATE OF ` + watched + ` ON coppice.jobs EXECUTE FUNCTION coppice.refuse()`)
	k.MustSettle(w, outcome)
	k.RequireState(tree.Ready, ids[0])
}
