package dlq_test

import (
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"testing"
	"unicode"
	"unicode/utf8"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/internal/validate"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// containsFold reports whether text contains part, ignoring case. It uses no regular expression, unlike the filter.
func containsFold(text, part string) bool {
	fold := func(s string) []rune {
		runes := []rune(s)
		for i, r := range runes {
			for other := unicode.SimpleFold(r); other != r; other = unicode.SimpleFold(other) {
				runes[i] = min(runes[i], other)
			}
		}
		return runes
	}
	all, some := fold(text), fold(part)
	for i := 0; i+len(some) <= len(all); i++ {
		if slices.Equal(all[i:i+len(some)], some) {
			return true
		}
	}
	return false
}

// FuzzFilter inserts a dead letter and searches for it by arbitrary text, names and args. An invalid filter must be
// rejected without a query, and a valid one must match exactly.
func FuzzFilter(f *testing.F) {
	testspeed.Slow(f)
	for _, text := range []string{
		"", "%", "_", `\`, `\d`, "a\x00b", "\xff", "\xed\xa0\x80", "K\u212Ak", "***:x", "(?i)", "[a-z]*", "$1 ? {s}", "'", "木", "\n",
		strings.Repeat("\x00", 300), strings.Repeat("é", 256), strings.Repeat("x", 513),
	} {
		f.Add("disk "+text+" full", text, text, []byte(`{"a": 1}`))
		f.Add("disk", text+"?", "w", []byte(text))
	}
	f.Add("", "", "w", []byte(`[1e131072, {"a": 1E-400000}]`))
	f.Add("", "", "w", []byte(`{"a": [0.1e1, -0.0, "\u00e4"], "": null}`))
	f.Add("", "", "w", []byte(`"\u0000"`))
	db := testdb.New(f)
	st, err := store.New(db.Pool, db.Schema)
	require.NoError(f, err)
	letters := dlq.New(st)
	f.Fuzz(func(t *testing.T, died, text, word string, args []byte) {
		died = tree.CleanText(died, tree.MaxErrorBytes)
		own := word
		if validate.Queue(own) != nil {
			own = "w"
		}
		kept := args
		if !json.Valid(args) || validate.JSON(args, tree.MaxArgsBytes) != nil {
			kept = []byte("{}")
		}
		_, err := db.Pool.Exec(t.Context(), `DELETE FROM coppice.dead_jobs`)
		require.NoError(t, err)
		_, err = db.Pool.Exec(t.Context(),
			`INSERT INTO coppice.dead_jobs (id, root_id, kind, queue, state, reason, error, args, tags, fingerprint)
			VALUES (1, 1, $1, $1, 'dead', 'fatal', $2, $3::text::json, ARRAY[$1], $1)`, own, died, string(kept))
		require.NoError(t, err)

		found := func(filter dlq.Filter, want bool) {
			t.Helper()
			entries, _, err := letters.List(t.Context(), filter, dlq.Page{})
			if err != nil {
				var pg *pgconn.PgError
				require.NotErrorAs(t, err, &pg)
				require.ErrorIs(t, err, dlq.ErrBadFilter)
				require.True(t, utf8.ValidString(err.Error()) && len(err.Error()) < 1_000)
				require.ErrorIs(t, filter.Check(), dlq.ErrBadFilter)
				return
			}
			require.NoError(t, filter.Check())
			require.Equal(t, want, len(entries) == 1, "%+v", filter)
			n, err := letters.Count(t.Context(), filter)
			require.NoError(t, err)
			require.EqualValues(t, len(entries), n)
		}
		found(dlq.Filter{Text: text}, containsFold(died, tree.CleanText(text, 3*len(text))))
		for _, filter := range []dlq.Filter{{Queue: word}, {Kind: word}, {Fingerprint: word}, {Tags: []string{word}}} {
			found(filter, word == own || word == "" && len(filter.Tags) == 0)
		}
		if filter := (dlq.Filter{Args: args}); errors.Is(filter.Check(), dlq.ErrBadFilter) {
			found(filter, false)
		} else {
			found(filter, true) // any args contain themselves
		}
	})
}
