package store_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func TestStandaloneJobsShareTheAuditRowOfTheirRestore(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.InsertDead(w, 1_003)
	keyed := k.InsertDead(w, 1, tree.Dedup("key"))[0]
	scheduled := k.InsertDead(w, 1)[0]
	k.Exec(`UPDATE coppice.dead_jobs SET meta = '{"coppice.schedule":"nightly"}' WHERE id = $1`, scheduled)
	spared := ids[1]
	plain := slices.Delete(ids, 1, 2)
	k.MustRestore(deadletter.RestoreOptions{}, append(slices.Clone(plain), keyed, scheduled)...)

	details := func(f store.AuditFilter) (out []string) {
		f.Action = "restore"
		rows, _, err := k.Audit(t.Context(), f)
		require.NoError(t, err)
		for _, r := range rows {
			out = append(out, string(r.Detail))
		}
		return out
	}
	shared := func(ids []tree.ID) string {
		list, err := json.Marshal(ids)
		require.NoError(t, err)
		return fmt.Sprintf(`{"jobs":%d,"ids":%s}`, len(ids), list)
	}
	first, second := shared(plain[:1_000]), shared(plain[1_000:])
	require.ElementsMatch(t, []string{first, second, `{"jobs":1,"keys":1}`, `{"jobs":1}`}, details(store.AuditFilter{}))
	for id, want := range map[tree.ID][]string{
		plain[0]: {first}, plain[999]: {first}, plain[1_001]: {second}, spared: nil, keyed: {`{"jobs":1,"keys":1}`}, scheduled: {`{"jobs":1}`},
	} {
		require.Equal(t, want, details(store.AuditFilter{RootID: id}), "tree %d", id)
		require.Equal(t, want, details(store.AuditFilter{JobID: id}), "job %d", id)
	}
	several := []tree.ID{plain[0], plain[1], spared, scheduled}
	require.ElementsMatch(t, []string{first, `{"jobs":1}`}, details(store.AuditFilter{OneOf: &store.AuditLists{RootIDs: several}}))
	require.ElementsMatch(t, []string{first, `{"jobs":1}`}, details(store.AuditFilter{OneOf: &store.AuditLists{JobIDs: several}}))

	k.Exec(`DELETE FROM coppice.jobs WHERE id = $1`, plain[0])
	require.Equal(t, []string{first}, details(store.AuditFilter{JobID: plain[0]}), "after the job is gone")
}
