package deadletter_test

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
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
