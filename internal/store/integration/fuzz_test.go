package integration_test

import (
	"encoding/json"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/storetest"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// odd are texts that have been trouble for somebody.
func odd() []string {
	return []string{
		"a", "", " ", "\t\n", "\x00", "a\x00b", "\xff", "\xed\xa0\x80", "\uFFFD", "\u2028", "木 😀", "é e\u0301", "%", "_", `\`, `'; DROP TABLE coppice.jobs; --`, `"`,
		"$1", "?", "{s}", "NULL", `{a,"b"}`, "${HOME}", "a, b", "\x1b[2J", "\r\n", strings.Repeat("x", 128), strings.Repeat("x", 129), strings.Repeat("木", 43),
		strings.Repeat("x", 512), strings.Repeat("\x01", 513), strings.Repeat("\x80", 5_000), strings.Repeat("x", 63) + "é", "\u202Eabc", "-9223372036854775808",
	}
}

// fine is what the documentation says of words.
func fine(text string, limit int) bool {
	return len(text) <= limit && strings.TrimSpace(text) != "" && utf8.ValidString(text) && !strings.Contains(text, "\x00")
}

// requireRefusal expects an error that names the field, that a person can read, and that was found without asking the server.
func requireRefusal(t testing.TB, err error, field string) {
	t.Helper()
	require.ErrorContains(t, err, field)
	var pg *pgconn.PgError
	require.NotErrorAs(t, err, &pg)
	require.Less(t, len(err.Error()), 1_000)
	require.True(t, utf8.ValidString(err.Error()) && !strings.Contains(err.Error(), "\x00"))
}

// kinded is args whose kind is their value.
type kinded string

func (k kinded) Kind() string { return string(k) }

// wordsOf are those that a job was given.
func wordsOf(row *store.JobRow) []string {
	key := row.DedupKey
	if row.Place == store.PlaceDead {
		key = row.DroppedKey
	}
	return []string{row.Kind, row.Queue, key, row.ChildKey, row.GroupKey, row.LimitKey, strings.Join(row.Tags, "|")}
}

// FuzzWords puts a text into all places for people's words that the bits of where name. The insert is refused, for the first of them that
// cannot take it, or the words are the same in the row, for the worker that claims the job, in the dead-letter queue and its filters, and after a retry.
func FuzzWords(f *testing.F) {
	for i, text := range odd() {
		f.Add(text, uint8(1)<<(i%7))
		f.Add(text, uint8(0x7f))
	}
	in := storetest.NewInserter(f)
	w := in.Worker()
	f.Fuzz(func(t *testing.T, text string, where uint8) {
		words, bad := []string{"w", "w", "w", "w", "w", "w", "w"}, ""
		for i, field := range []string{"kind", "queue", "dedup key", "key", "group", "limit", "tags"} {
			if where&(1<<i) == 0 {
				continue
			}
			limit := tree.MaxKeyBytes
			if i < 2 || i == 6 {
				limit = tree.MaxTagBytes // which is that of kinds and queues too
			}
			if words[i] = text; !fine(text, limit) && bad == "" {
				bad = field
			}
		}
		plan, err := tree.NewPlan(tree.New(storetest.Item{}).Add(tree.New(kinded(words[0]), tree.Queue(words[1]), tree.Dedup(words[2]), tree.Key(words[3]),
			tree.Group(words[4]), tree.Limit(words[5]), tree.Tags(words[6]))))
		if bad != "" {
			requireRefusal(t, err, bad)
			return
		}
		require.NoError(t, err)
		out, err := in.Insert(t.Context(), plan)
		require.NoError(t, err)
		id := out[1].ID
		same := func() {
			t.Helper()
			row, err := in.Job(t.Context(), id)
			require.NoError(t, err)
			require.Equal(t, words, wordsOf(row))
		}
		same()
		got, err := in.Claim(t.Context(), store.ClaimRequest{WorkerID: w, Queue: words[1], Limit: 1, WorkKinds: []string{words[0]}, Keyed: true})
		require.NoError(t, err)
		require.Len(t, got.Jobs, 1)
		c := got.Jobs[0]
		require.Equal(t, []string{words[0], words[1], words[4], words[5], words[6]}, []string{c.Kind, c.Queue, c.Keys.Group, c.Keys.Limit, c.Tags[0]})
		e := storetest.Dead(&c)
		e.Error = tree.CleanText(text, tree.MaxErrorBytes)
		settled, err := in.Settle(t.Context(), w, []store.Ending{e})
		require.NoError(t, err)
		require.Empty(t, settled.Lost)
		same()
		found, _, err := in.DeadLetters(t.Context(), store.DeadFilter{Kind: words[0], Queue: words[1], Tags: words[6:]}, store.DeadPage{Limit: 2})
		require.NoError(t, err)
		require.Len(t, found, 1)
		require.Equal(t, id, found[0].ID)
		require.NoError(t, in.Notify(t.Context(), words[1:2]))
		_, err = in.Restore(t.Context(), []tree.ID{id}, store.RestoreOptions{}, storetest.Actor())
		require.NoError(t, err)
		words[2] = "" // somebody else may have the key by now
		same()
		_, err = in.Cancel(t.Context(), out[0].ID, store.ScopeTree, storetest.Actor())
		require.NoError(t, err)
	})
}

// FuzzJSON gives a job any JSON as its args, and lets its worker record the same as its checkpoint, as the result of a step, and as its own. What
// encoding/json reads, and has no more than the limits, comes back byte for byte from each of them.
func FuzzJSON(f *testing.F) {
	for _, text := range []string{
		"", "{", "null", "{}", `"\u0000"`, `"\ud800"`, `"\ud83d\ude00"`, "\"\xff\"", `[1e400,-0.0,9223372036854775808,1E+9999999999]`, `{"a":1,"a":2,"":3}`, `"<&>\u2028"`,
		` [ 1 , 2 ] `, strings.Repeat("[", 500) + strings.Repeat("]", 500), strings.Repeat("[", 501) + strings.Repeat("]", 501), `{"\u0000":1}`, `"\\u0000"`, "\"\x7f\"",
	} {
		f.Add([]byte(text))
	}
	in := storetest.NewInserter(f)
	w := in.Worker()
	f.Fuzz(func(t *testing.T, text []byte) {
		if len(text) > 10_000 {
			return // sizes are for other tests, which need no luck
		}
		plan, err := tree.NewPlan(tree.New(storetest.Raw(text)))
		storable := json.Valid(text) && tree.CheckJSON(text, tree.MaxArgsBytes) == nil
		if !storable {
			requireRefusal(t, err, "args")
			return
		}
		require.NoError(t, err)
		text = plan.Specs[0].Args // as encoding/json writes it, which all of it comes from
		out, err := in.Insert(t.Context(), plan)
		require.NoError(t, err)
		got, err := in.Claim(t.Context(), store.ClaimRequest{WorkerID: w, Queue: tree.DefaultQueue, Limit: 1, WorkKinds: []string{"raw"}})
		require.NoError(t, err)
		require.Len(t, got.Jobs, 1)
		c := got.Jobs[0]
		require.Equal(t, string(text), string(c.Args))
		held, err := in.SaveProgress(t.Context(), w, c.Fence, 0.5, text)
		require.NoError(t, err)
		require.True(t, held)
		_, err = in.BeginStep(t.Context(), w, c.Fence, "s", "s")
		require.NoError(t, err)
		_, err = in.EndStep(t.Context(), w, c.Fence, "s", "", true, text)
		require.NoError(t, err)
		step, err := in.BeginStep(t.Context(), w, c.Fence, "s", "s")
		require.NoError(t, err)
		require.True(t, step.Done)
		require.Equal(t, string(text), string(step.Result))
		e := storetest.Outcome(&c, store.EndCompleted)
		e.Result = text
		settled, err := in.Settle(t.Context(), w, []store.Ending{e})
		require.NoError(t, err)
		require.Empty(t, settled.Lost)
		row, err := in.Job(t.Context(), out[0].ID)
		require.NoError(t, err)
		for _, got := range []json.RawMessage{row.Args, row.Checkpoint, row.Result} {
			require.Equal(t, string(text), string(got))
		}
	})
}
