package integration_test

import (
	"encoding/json"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/attempt"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/internal/validate"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// edgeCaseTexts returns texts that commonly break quoting, encodings or length limits.
func edgeCaseTexts() []string {
	return []string{
		"a", "", " ", "\t\n", "\x00", "a\x00b", "\xff", "\xed\xa0\x80", "\uFFFD", "\u2028", "木 😀", "é e\u0301", "%", "_", `\`, `'; DROP TABLE coppice.jobs; --`, `"`,
		"$1", "?", "{s}", "NULL", `{a,"b"}`, "${HOME}", "a, b", "\x1b[2J", "\r\n", strings.Repeat("x", 128), strings.Repeat("x", 129), strings.Repeat("木", 43),
		strings.Repeat("x", 512), strings.Repeat("\x01", 513), strings.Repeat("\x80", 5_000), strings.Repeat("x", 63) + "é", "\u202Eabc", "-9223372036854775808",
	}
}

// validName reports whether a text meets the documented rules for names and keys.
func validName(text string, limit int) bool {
	return len(text) <= limit && strings.TrimSpace(text) != "" && utf8.ValidString(text) && !strings.Contains(text, "\x00")
}

// requireValidationError requires a short, printable error that names the field and does not come from the server.
func requireValidationError(t testing.TB, err error, field string) {
	t.Helper()
	require.ErrorContains(t, err, field)
	var pg *pgconn.PgError
	require.NotErrorAs(t, err, &pg)
	require.Less(t, len(err.Error()), 1_000)
	require.True(t, utf8.ValidString(err.Error()) && !strings.Contains(err.Error(), "\x00"))
}

// kindArgs is args whose kind is their value.
type kindArgs string

func (k kindArgs) Kind() string { return string(k) }

// namesOf returns a job's kind, queue, keys and tags.
func namesOf(row *store.JobRow) []string {
	key := row.DedupKey
	if row.Place == storetype.PlaceDead {
		key = row.DroppedKey
	}
	return []string{row.Kind, row.Queue, key, row.ChildKey, row.GroupKey, row.LimitKey, strings.Join(row.Tags, "|")}
}

// FuzzNames puts a text into each name or key that the bits of where select. Either the insert is rejected for the first invalid
// field, or the text is unchanged in the row, the claim, the dead-letter queue and its filters, and after a restore.
func FuzzNames(f *testing.F) {
	testspeed.Slow(f)
	for i, text := range edgeCaseTexts() {
		f.Add(text, uint8(1)<<(i%7))
		f.Add(text, uint8(0x7f))
	}
	in := storetest.NewInserter(f)
	w := in.Worker()
	f.Fuzz(func(t *testing.T, text string, where uint8) {
		names, bad := []string{"w", "w", "w", "w", "w", "w", "w"}, ""
		for i, field := range []string{"kind", "queue", "dedup key", "key", "group", "limit", "tags"} {
			if where&(1<<i) == 0 {
				continue
			}
			limit := tree.MaxKeyBytes
			if i < 2 || i == 6 {
				limit = tree.MaxTagBytes // which is that of kinds and queues too
			}
			if names[i] = text; !validName(text, limit) && bad == "" {
				bad = field
			}
		}
		plan, err := tree.NewPlan(tree.New(storetest.Item{}).Add(tree.New(kindArgs(names[0]), tree.Queue(names[1]), tree.Dedup(names[2]), tree.Key(names[3]),
			tree.Group(names[4]), tree.Limit(names[5]), tree.Tags(names[6]))))
		if bad != "" {
			requireValidationError(t, err, bad)
			return
		}
		require.NoError(t, err)
		out, err := in.Insert(t.Context(), plan)
		require.NoError(t, err)
		id := out[1].ID
		requireUnchanged := func() {
			t.Helper()
			row, err := in.Job(t.Context(), id)
			require.NoError(t, err)
			require.Equal(t, names, namesOf(row))
		}
		requireUnchanged()
		got, err := storetest.Claim(t.Context(), in, storetest.Request{Request: claim.Request{
			WorkerID: w, Queue: names[1], Limit: 1, WorkKinds: []string{names[0]},
		}, Hints: claim.Hints{Keyed: true}})
		require.NoError(t, err)
		require.Len(t, got.Jobs, 1)
		c := got.Jobs[0]
		require.Equal(t, []string{names[0], names[1], names[4], names[5], names[6]}, []string{c.Kind, c.Queue, c.Keys.Group, c.Keys.Limit, c.Tags[0]})
		e := storetest.Dead(&c)
		e.Error = tree.CleanText(text, tree.MaxErrorBytes)
		settled, err := in.Settle(t.Context(), w, []settle.Outcome{e})
		require.NoError(t, err)
		require.Empty(t, settled.Lost)
		requireUnchanged()
		found, _, err := deadletter.DeadLetters(t.Context(), pgdb.Of(in), deadletter.DeadFilter{Kind: names[0], Queue: names[1], Tags: names[6:]}, deadletter.DeadPage{Limit: 2})
		require.NoError(t, err)
		require.Len(t, found, 1)
		require.Equal(t, id, found[0].ID)
		require.NoError(t, in.Notify(t.Context(), names[1:2]))
		_, err = deadletter.Restore(t.Context(), pgdb.Of(in), []tree.ID{id}, deadletter.RestoreOptions{}, storetest.Actor())
		require.NoError(t, err)
		names[2] = "" // a restore drops the dedup key, which another job may hold
		requireUnchanged()
		_, err = in.Cancel(t.Context(), out[0].ID, store.ScopeTree, storetest.Actor())
		require.NoError(t, err)
	})
}

// FuzzJSON uses any JSON as a job's args, checkpoint, step result and result. Valid JSON within the limits must come back byte for
// byte from each.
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
			return // other tests cover the size limits
		}
		plan, err := tree.NewPlan(tree.New(storetest.Raw(text)))
		storable := json.Valid(text) && validate.JSON(text, tree.MaxArgsBytes) == nil
		if !storable {
			requireValidationError(t, err, "args")
			return
		}
		require.NoError(t, err)
		text = plan.Specs[0].Args // normalized by encoding/json, like all real input
		out, err := in.Insert(t.Context(), plan)
		require.NoError(t, err)
		got, err := storetest.Claim(t.Context(), in, storetest.Request{Request: claim.Request{
			WorkerID: w, Queue: tree.DefaultQueue, Limit: 1, WorkKinds: []string{"raw"},
		}})
		require.NoError(t, err)
		require.Len(t, got.Jobs, 1)
		c := got.Jobs[0]
		require.Equal(t, string(text), string(c.Args))
		held, err := attempt.SaveProgress(t.Context(), pgdb.Of(in), w, c.Fence, 0.5, text)
		require.NoError(t, err)
		require.True(t, held)
		_, err = attempt.BeginStep(t.Context(), pgdb.Of(in), w, c.Fence, "s", "s")
		require.NoError(t, err)
		_, err = attempt.EndStep(t.Context(), pgdb.Of(in), w, c.Fence, "s", "", true, text)
		require.NoError(t, err)
		step, err := attempt.BeginStep(t.Context(), pgdb.Of(in), w, c.Fence, "s", "s")
		require.NoError(t, err)
		require.True(t, step.Done)
		require.Equal(t, string(text), string(step.Result))
		e := storetest.Outcome(&c, settle.Completed)
		e.Result = text
		settled, err := in.Settle(t.Context(), w, []settle.Outcome{e})
		require.NoError(t, err)
		require.Empty(t, settled.Lost)
		row, err := in.Job(t.Context(), out[0].ID)
		require.NoError(t, err)
		for _, got := range []json.RawMessage{row.Args, row.Checkpoint, row.Result} {
			require.Equal(t, string(text), string(got))
		}
	})
}
