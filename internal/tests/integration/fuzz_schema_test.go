package integration_test

import (
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/lease"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/store/upkeep/retention"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testcheck"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/migrations"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// FuzzSchema checks that a schema name is either rejected up front, or works in every statement that has it as an identifier, in a
// literal or in a channel name.
func FuzzSchema(f *testing.F) {
	testspeed.Slow(f)
	for _, name := range []string{
		`x"; DROP SCHEMA public; --`, `$$ $1 ${HOME} ? {s} {part} %s' \`, strings.Repeat("木", 21), // valid names take most of a second each
		"", "pg_jobs", "a\x00", "a\nb", "\xff", strings.Repeat("木", 21) + "x",
	} {
		f.Add(name)
	}
	db := testdb.NewWith(f, testdb.Empty{})
	f.Fuzz(func(t *testing.T, name string) {
		m, err := migrations.ForPool(db.Pool, name)
		if migrations.ValidSchema(name) != nil {
			requireValidationError(t, err, "invalid schema name")
			return
		}
		require.NoError(t, err)
		require.True(t, utf8.ValidString(name) && len(name) <= 63)
		ctx := t.Context()
		_, err = m.Up(ctx)
		require.NoError(t, err)
		s, err := store.New(db.Pool, name)
		require.NoError(t, err)
		k := &storetest.Fixture{Store: s, T: t}
		_, err = retention.EnsurePartitions(ctx, pgdb.Of(s))
		require.NoError(t, err)
		w := k.Worker()
		ids := k.MustInsert(tree.New(storetest.Task{}).Add(tree.New(storetest.Task{}, tree.Dedup("k")), tree.New(storetest.Task{}, tree.Group("g"), tree.Limit("l"))))
		for _, c := range k.MustClaim(w, tree.DefaultQueue, 2) {
			k.MustSettle(w, storetest.Dead(&c))
		}
		for _, c := range k.MustClaim(w, tree.DefaultQueue, 2) {
			k.MustSettle(w, storetest.Dead(&c))
		}
		back, err := deadletter.Restore(ctx, pgdb.Of(s), ids[1:], deadletter.RestoreOptions{}, storetest.Actor())
		require.NoError(t, err)
		require.Equal(t, 2, back.Jobs)
		require.NoError(t, s.Notify(ctx, []string{"q"}))
		_, err = lease.Rescue(ctx, pgdb.Of(s), 10)
		require.NoError(t, err)
		_, err = retention.PurgeHistory(ctx, pgdb.Of(s), 10)
		require.NoError(t, err)
		_, err = s.Repair(ctx, storetest.Actor())
		require.NoError(t, err)
		testcheck.AssertInvariants(t, s)
		_, err = m.DownTo(ctx, 0)
		require.NoError(t, err)
		if name != "public" {
			_, err = db.Pool.Exec(ctx, "DROP SCHEMA "+pgx.Identifier{name}.Sanitize()+" CASCADE")
			require.NoError(t, err)
		}
	})
}
