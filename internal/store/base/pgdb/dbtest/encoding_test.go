package dbtest_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/notify"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/attempt"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testcheck"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func TestErrorsAndReasonsAreReadAsUTF8(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	db := testdb.NewEncoded(t, "LATIN1")
	reader, err := store.New(db.Pool, db.Schema)
	require.NoError(t, err)
	converting, err := store.New(db.NewPool(t, "&client_encoding=UTF8"), db.Schema)
	require.NoError(t, err)
	t.Cleanup(func() { testcheck.AssertInvariants(t, reader) })
	text := "Größe " + strings.Repeat("x", 491) + "üü" // in UTF-8, byte 500 begins a character
	by := store.By{Actor: "Jürgen", Reason: "zu groß"}
	for _, writer := range []*store.Store{reader, converting} {
		k := &storetest.Fixture{Store: writer, T: t, DB: db}
		w := k.Worker()
		ids := k.MustInsert(storetest.Tree(storetest.Tree(), storetest.Tree()))
		claims := k.MustClaim(w, tree.DefaultQueue, 2)
		died, stopped := storetest.Dead(&claims[0]), claims[1].Fence
		died.Error = text
		k.MustSettle(w, died)
		require.NoError(t, storetest.ErrorOf(k.Cancel(ctx, stopped.ID, store.ScopeJob, by)))
		require.NoError(t, storetest.ErrorOf(k.PauseQueue(ctx, tree.DefaultQueue, by)))

		ends, err := notify.Await(ctx, pgdb.Of(reader), []notify.Awaited{{ID: died.ID}})
		require.NoError(t, err)
		assert.Equal(t, text, ends.Ended[0].Error, "Await")
		children, _, err := reader.Children(ctx, ids[0], ids[0], 0, 1)
		require.NoError(t, err)
		assert.Equal(t, text[:499], strings.TrimSuffix(children[0].LastError, "üü"), "Children")
		explained, err := reader.Explain(ctx, ids[0])
		require.NoError(t, err)
		assert.Equal(t, "fatal: "+text, explained.Reasons[0].Why, "Explain")
		queues, err := reader.Queues(ctx, store.QueueFilter{})
		require.NoError(t, err)
		assert.Equal(t, by.Actor, queues[0].PausedBy, "Queues")

		want := control.Directive{Fence: stopped, Closing: "cancelled", Actor: by.Actor, Why: by.Reason}
		directives, _, err := control.Directives(ctx, pgdb.Of(reader), w, []jobsql.Fence{stopped})
		require.NoError(t, err)
		assert.Equal(t, []control.Directive{want}, directives, "Directives")
		begun, err := attempt.BeginStep(ctx, pgdb.Of(reader), w, stopped, "step", "step")
		require.NoError(t, err)
		assert.Equal(t, &want, begun.Asked, "BeginStep")

		k.MustSettle(w, storetest.Outcome(&claims[1], settle.Stopped))
		ends, err = notify.Await(ctx, pgdb.Of(reader), []notify.Awaited{{ID: stopped.ID}})
		require.NoError(t, err)
		awaited := store.By{Actor: ends.Ended[0].Actor, Reason: ends.Ended[0].Error}
		assert.Equal(t, by, awaited, "Await")
		require.NoError(t, storetest.ErrorOf(k.ResumeQueue(ctx, tree.DefaultQueue, by)))
	}
}

// The server lists every character that it knows in each encoding.
func TestTextConversionMatchesServer(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	k.Exec(`CREATE FUNCTION decoded(b bytea, encoding name) RETURNS text LANGUAGE plpgsql AS $$
		BEGIN RETURN convert_from(b, encoding); EXCEPTION WHEN data_exception THEN RETURN NULL; END $$`)
	rows, err := k.DB.Pool.Query(t.Context(), `
		WITH high AS (SELECT n, decode(to_hex(n), 'hex') AS b FROM generate_series(128, 255) n),
		pair AS (SELECT x.b || y.b AS b FROM high x, high y WHERE x.n > 160 AND y.n > 160),
		encodings AS (SELECT pg_encoding_to_char(n) AS name, pg_encoding_max_length(n) AS width FROM generate_series(0, 34) n)
		SELECT name::text, b, decoded FROM encodings, LATERAL (
			SELECT b FROM high WHERE width = 1
			UNION ALL SELECT b FROM pair WHERE name IN ('EUC_JP', 'EUC_KR', 'EUC_CN') AND NOT $1
			UNION ALL SELECT decode('8f', 'hex') || b FROM pair WHERE name = 'EUC_JP' AND NOT $1
			UNION ALL SELECT decode('8e', 'hex') || b FROM high WHERE name = 'EUC_JP') c, decoded(b, name)
		WHERE name <> 'SQL_ASCII' AND decoded IS NOT NULL`, testspeed.Short(t))
	require.NoError(t, err)
	defer rows.Close()
	converted := 0
	for rows.Next() {
		var encoding, want string
		var stored []byte
		require.NoError(t, rows.Scan(&encoding, &stored, &want))
		if got := string(pgdb.ToUTF8(stored, encoding)); got != string(stored) {
			converted++
			if got != want {
				t.Errorf("%s %x is read as %+q, but the server reads it as %+q", encoding, stored, got, want)
			}
		}
	}
	require.NoError(t, rows.Err())
	require.Greater(t, converted, 2_000)
}
