package integration_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

func TestATransactionThatAlwaysDeadlocksIsTriedEightTimes(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	ctx := t.Context()
	client, err := engine.NewClient(pgdb.Of(k.Store).Pool(), engine.ClientConfig{})
	require.NoError(t, err)
	id := k.MustInsert(storetest.OpenParent())[0]
	k.Exec(`CREATE SEQUENCE tries;
		CREATE FUNCTION lose() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN PERFORM nextval('tries'); RAISE 'lost' USING ERRCODE = '40P01'; END $$;
		CREATE TRIGGER lose BEFORE INSERT OR UPDATE ON coppice.jobs FOR EACH ROW EXECUTE FUNCTION lose()`)
	for name, call := range map[string]func() error{
		"Seal":                    func() error { return client.Seal(ctx, id) },
		"SealJob":                 func() error { return storetest.ErrorOf(k.SealJob(ctx, id, storetest.Actor())) },
		"Insert":                  func() error { return storetest.ErrorOf(client.Insert(ctx, storetest.Tree())) },
		"AddChildren":             func() error { return storetest.ErrorOf(client.AddChildren(ctx, id, storetest.Tree())) },
		"Insert with a dedup key": func() error { return storetest.ErrorOf(client.Insert(ctx, storetest.Deduped("key"))) },
	} {
		k.Exec(`ALTER SEQUENCE tries RESTART`)
		require.ErrorContains(t, call(), "40P01", name)
		require.Equal(t, 8, k.QueryInt(`SELECT last_value FROM tries`), name)
	}

	// After a failover, the try that finds the server read-only counts too.
	k.Exec(`ALTER SEQUENCE tries RESTART;
		CREATE OR REPLACE FUNCTION lose() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
			RAISE 'lost' USING ERRCODE = CASE nextval('tries') WHEN 1 THEN '25006' ELSE '40P01' END;
		END $$`)
	require.ErrorContains(t, client.Seal(ctx, id), "40P01")
	require.Equal(t, 8, k.QueryInt(`SELECT last_value FROM tries`))
}
