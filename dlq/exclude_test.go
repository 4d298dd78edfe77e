package dlq_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/tree"
)

func TestAFilterExcludesCauses(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	letters, ctx := dlq.New(k.Store), t.Context()
	ids := k.InsertDead(k.Worker(), 4)
	for i, text := range []string{"unsupported format", "upstream answered HTTP 503", "upstream answered HTTP 429"} {
		k.Exec(`UPDATE coppice.dead_jobs SET error = $2, fingerprint = $3 WHERE id = $1`, int64(ids[i]), text, tree.Fingerprint(text))
	}
	k.Exec(`UPDATE coppice.dead_jobs SET error = NULL, fingerprint = '' WHERE id = $1`, int64(ids[3]))
	k.Exec(storetest.RecountDeadSQL)
	all, err := letters.Causes(ctx, dlq.Filter{}, 0)
	require.NoError(t, err)
	require.Len(t, all.Causes, 4)
	causeOf := map[tree.ID]string{}
	for _, c := range all.Causes {
		causeOf[c.Sample] = c.ID
		f := dlq.Filter{ExcludeCauses: []string{c.ID}}
		n, err := letters.Count(ctx, f)
		require.NoError(t, err)
		rest, err := letters.Causes(ctx, f, 0)
		require.NoError(t, err)
		entries, _, err := letters.List(ctx, f, dlq.Page{})
		require.NoError(t, err)
		require.Equal(t, [3]int{3, 3, 3}, [3]int{int(n), len(rest.Causes), len(entries)}, c.Error)
		for _, e := range entries {
			require.NotEqual(t, c.Sample, e.ID)
		}
	}
	_, err = letters.Start(ctx, storetest.Actor(), dlq.BulkSpec{Kind: dlq.BulkDelete, Filter: dlq.Filter{ExcludeCauses: []string{}}})
	require.ErrorIs(t, err, dlq.ErrAll)
	require.ErrorIs(t, dlq.Filter{ExcludeCauses: []string{"poison"}}.Check(), dlq.ErrBadFilter)

	for i, excluded := range [][]string{{causeOf[ids[0]], causeOf[ids[1]]}, {causeOf[ids[0]]}} {
		b := k.MustStartBulk(bulk.Spec{Kind: dlq.BulkDelete, Filter: deadletter.DeadFilter{ExcludeCauses: excluded}})
		k.RunBulk(b.ID)
		left, err := k.QueryIDs(`SELECT id FROM coppice.dead_jobs ORDER BY id`)
		require.NoError(t, err)
		require.Equal(t, ids[:2-i], left)
	}
}
