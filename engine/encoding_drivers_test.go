package engine_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// TestTextReachesHandlersFromAnyDriver has a worker with a plain URL. The server converts what lib/pq and a URL with
// client_encoding=UTF8 send, and stores the UTF-8 of a plain URL as if it were the client's encoding.
func TestTextReachesHandlersFromAnyDriver(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for _, c := range []struct{ server, client, text string }{
		{"LATIN1", "LATIN1", "Müller"},
		{"UTF8", "LATIN1", "Müller"},
		{"WIN1252", "WIN1252", "Müller, 5 €"},
		{"SQL_ASCII", "SQL_ASCII", "Müller 漢"},
		{"EUC_JP", "EUC_JP", "Müller"},
		{"KOI8R", "KOI8R", "Мюллер"},
	} {
		t.Run(c.server+" with client "+c.client, func(t *testing.T) {
			t.Parallel()
			db := testdb.NewEncoded(t, c.server)
			db.Set(t, "client_encoding = "+c.client)
			k, converting := newFixtureOn(t, db, db.Pool), newFixtureOn(t, db, db.NewPool(t, "&client_encoding=UTF8"))
			seen := make(chan []string, 4)
			engine.MustWork(k.reg, func(_ context.Context, job *engine.Job[letter]) (string, error) {
				seen <- []string{job.Args.To, job.Tags[0], job.Meta()["to"]}
				return "", nil
			})
			send := tree.New(letter{c.text}, tree.Tags(c.text), tree.Meta("to", c.text))
			k.insert(send)
			converting.insert(send)
			k.inTx("pq", "", func(in engine.Inserter, _ store.Tx) {
				_, err := in.Insert(t.Context(), send)
				require.NoError(t, err)
			})
			w := k.work(engine.WorkerConfig{})
			for range 3 {
				require.Equal(t, []string{c.text, c.text, c.text}, receive(t, seen))
			}
			require.NoError(t, w.Stop(t.Context()))

			// What a worker with client_encoding=UTF8 has written.
			engine.MustWork(converting.reg, func(ctx context.Context, job *engine.Job[letter]) (string, error) {
				if job.Args.To == "nobody" {
					return "", engine.Fatal(errors.Join(errors.New(c.text), job.SetProgress(ctx, 1, c.text)))
				}
				return c.text, nil
			})
			converting.work(engine.WorkerConfig{})
			done, failed := k.insert(tree.New(letter{})).ID, k.insert(tree.New(letter{"nobody"})).ID
			result, err := engine.Wait[string](t.Context(), k.Client, done)
			require.NoError(t, err)
			require.Equal(t, c.text, result)
			dead := k.await(failed, tree.Dead)
			require.Equal(t, c.text, dead.Error)
			require.JSONEq(t, jsonOf(t, c.text), string(dead.Checkpoint))
		})
	}
}

func TestTransactionWithADifferentEncodingCorruptsNoText(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	db := testdb.NewEncoded(t, "LATIN1")
	k := newFixtureOn(t, db, db.Pool)
	engine.MustWork(k.reg, func(_ context.Context, job *engine.Job[letter]) (string, error) { return job.Args.To, nil })
	const ambiguous = "CAFÉ»" // in LATIN1, its last two bytes are a character of UTF-8
	var id tree.ID
	k.inTx("pq", "", func(in engine.Inserter, _ store.Tx) {
		open, err := in.Insert(t.Context(), tree.New(task{}, tree.Open(time.Hour)))
		require.NoError(t, err)
		for _, option := range []tree.Option{
			tree.Queue("größe"), tree.Dedup("größe"), tree.Group("größe"), tree.Tags(ambiguous), tree.Meta("k", ambiguous),
		} {
			_, err := in.Insert(t.Context(), tree.New(letter{}, option))
			require.ErrorContains(t, err, "client_encoding=UTF8")
		}
		_, err = in.AddChildren(t.Context(), open.ID, tree.New(letter{}, tree.Key("größe")))
		require.ErrorContains(t, err, "client_encoding=UTF8")
		job, err := in.Insert(t.Context(), tree.New(letter{ambiguous}))
		require.NoError(t, err)
		id = job.ID
	})
	k.work(engine.WorkerConfig{})
	got, err := engine.Wait[string](t.Context(), k.Client, id)
	require.NoError(t, err)
	require.Equal(t, ambiguous, got)
}
