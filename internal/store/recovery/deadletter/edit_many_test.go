package deadletter_test

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/tree"
)

func TestAPatchAppliesToTheArgsAsTheyAreUnderTheLock(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	ids := k.InsertDead(k.Worker(), 2)
	k.Exec(`UPDATE coppice.dead_jobs SET args = '{"to": "a", "n": 1}'`)
	s := k.WithHooks(storetest.Hook{Before: "FOR UPDATE", Do: func() {
		k.Exec(`UPDATE coppice.dead_jobs SET args = CASE WHEN id = $1 THEN '{"to": "a", "n": 2}' ELSE '{"to": "c"}' END::json`, int64(ids[0]))
	}})
	got, err := deadletter.EditMany(t.Context(), pgdb.Of(s), deadletter.EditSpec{
		Filter: deadletter.DeadFilter{Args: json.RawMessage(`{"to": "a"}`)}, Edit: deadletter.Edit{Patch: json.RawMessage(`{"to": "b"}`)},
		Retry: &deadletter.RestoreOptions{},
	}, storetest.Actor())
	require.NoError(t, err)
	require.Equal(t, [2]int{1, 1}, [2]int{got.Written, got.Retried.Jobs}, "the edited job is retried although it no longer matches")
	require.Equal(t, `{"to": "b", "n": 2}`, k.QueryText(`SELECT args::text FROM coppice.jobs`)) //nolint:testifylint // the bytes must be kept
	require.Equal(t, `{"to": "c"}`, k.QueryText(`SELECT args::text FROM coppice.dead_jobs`))    //nolint:testifylint // the bytes must be kept
}

func TestEachDeadLetterOfABatchGetsItsOwnEdit(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	ids := k.InsertDead(k.Worker(), 4, tree.Tags("old"))
	_, err := deadletter.EditMany(t.Context(), pgdb.Of(k.Store), deadletter.EditSpec{Edits: map[tree.ID]deadletter.Edit{
		ids[0]: {Args: json.RawMessage(`"a\\ \"{NULL}\""`)},
		ids[1]: {Tags: &[]string{"b", "NULL"}},
		ids[2]: {Tags: new([]string), Priority: new(0), MaxAttempts: new(3)},
		ids[3]: {Priority: new(-4)},
	}}, storetest.Actor())
	require.NoError(t, err)
	const want = `t {old} 0 10|f {b,"NULL"} 0 10|f 0 3|f {old} -4 10`
	require.Equal(t, want, k.QueryText(`SELECT string_agg(concat_ws(' ', args::text = $1, tags, priority, max_attempts), '|' ORDER BY id)
		FROM coppice.dead_jobs`, `"a\\ \"{NULL}\""`))
	require.Equal(t, `["old"]|["b","NULL"]|null|["old"]`, k.QueryText(`SELECT string_agg((detail -> 'after' -> 'tags')::text, '|' ORDER BY id)
		FROM coppice.audit WHERE action = 'edit'`))
}

func TestAnEditSendsNoStatementForEachJob(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	ids := k.InsertDead(k.Worker(), 52)
	statements := func(ids []tree.ID) int {
		edits := map[tree.ID]deadletter.Edit{}
		for _, id := range ids {
			edits[id] = deadletter.Edit{Args: json.RawMessage(`{"to": "b"}`)}
		}
		s, recorder := k.WithRecorder()
		got, err := deadletter.EditMany(t.Context(), pgdb.Of(s), deadletter.EditSpec{Edits: edits}, storetest.Actor())
		require.NoError(t, err)
		require.Equal(t, len(ids), got.Written)
		return len(recorder.Sent)
	}
	require.Equal(t, statements(ids[:2]), statements(ids[2:]))
}
