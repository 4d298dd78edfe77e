package deadletter_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testcheck"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// Each error is stored twice: through a plain URL, which may leave UTF-8 unconverted, and with client_encoding=UTF8.
func TestTextFilterMatchesCharactersInEveryEncoding(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	western := []string{"Größe überschritten", "AÑO (1)", "não", "5 µs", "plain"}
	westernFinds := map[string][]int{
		"ñ": {1}, "año (": {1}, "GRÖ": {0}, "ß": {0}, "Ã": {2}, "¶": nil, "é": nil, "μ": {3}, "ö.": nil, "漢": nil, "PLAIN": {4},
	}
	for _, c := range []struct {
		server, client string
		errors         []string
		finds          map[string][]int // indexes into errors
	}{
		{"LATIN1", "LATIN1", western, westernFinds},
		{"UTF8", "LATIN1", western, westernFinds},
		{"UTF8", "UTF8", western, westernFinds},
		{"SQL_ASCII", "SQL_ASCII", western, westernFinds},
		{"WIN1251", "WIN1251", []string{"Ошибка", "сбой"}, map[string][]int{"ОШ": {0}, "Б": {0, 1}, "р": nil, "ñ": nil}},
		{"EUC_JP", "EUC_JP", []string{"Müller エラー", "失敗"}, map[string][]int{"エラ": {0}, "敗": {1}, "Ü": {0}, "ñ": nil}},
	} {
		t.Run(c.server+" with client "+c.client, func(t *testing.T) {
			t.Parallel()
			db := testdb.NewEncoded(t, c.server)
			db.Set(t, "client_encoding = "+c.client)
			plain, err := store.New(db.Pool, db.Schema)
			require.NoError(t, err)
			converting, err := store.New(db.NewPool(t, "&client_encoding=UTF8"), db.Schema)
			require.NoError(t, err)
			writers, readers := []*store.Store{converting, plain}, []*store.Store{converting, plain}
			switch c.server {
			case "EUC_JP":
				writers = writers[:1] // the server rejects these characters in UTF-8
			case "UTF8":
				readers = readers[1:] // nothing tells the other one that a row was converted twice
			}
			ids := make([][]tree.ID, len(c.errors))
			for _, s := range writers {
				k := &storetest.Fixture{Store: s, T: t, DB: db}
				w := k.Worker()
				for i, text := range c.errors {
					ids[i] = append(ids[i], k.MustInsert(tree.New(storetest.Task{}))...)
					end := storetest.Dead(&k.MustClaim(w, tree.DefaultQueue, 1)[0])
					end.Error = text
					k.MustSettle(w, end)
				}
			}
			for _, s := range readers {
				for text, indexes := range c.finds {
					var want []tree.ID
					for _, i := range indexes {
						want = slices.Concat(want, ids[i])
					}
					got, _, err := deadletter.DeadIDs(t.Context(), pgdb.Of(s), deadletter.DeadFilter{Text: text}, nil, 100)
					assert.NoError(t, err, text)
					assert.ElementsMatch(t, want, got, "%q, plain URL: %t", text, s == plain)
				}
			}
			testcheck.AssertInvariants(t, plain)
		})
	}
}
