package deadletter_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

// A purge runs every minute, and kept entries stay at the front.
func TestPurgeDoesNotScanKeptDeadLetters(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for _, analyzed := range []string{"never", "when empty", "when full"} {
		t.Run(analyzed, func(t *testing.T) {
			t.Parallel()
			k := storetest.NewSparse(t)
			if analyzed == "when empty" {
				k.Exec(`ANALYZE`)
			}
			k.Exec(`INSERT INTO coppice.dead_jobs (id, root_id, state, kind, queue, reason, args, failed_at, kept)
				SELECT i, i, 'dead', 'k', 'default', 'fatal', '1', now() - interval '1 day' + i * interval '1 ms', i <= 10000
				FROM generate_series(1, 13000) i`)
			k.Exec(`UPDATE coppice.dead_jobs SET root_id = 10001, parent_id = nullif(10001, id), round = (id = 10001)::int,
				dead = 2 * (id = 10001)::int WHERE id BETWEEN 10001 AND 10003`)
			if analyzed == "when full" {
				k.Exec(`ANALYZE`)
			}
			k.MustSetDeadRetention(tree.DefaultQueue, time.Hour)
			s, r := k.WithRecorder()
			for _, left := range []int{2_990, 0} {
				r.Sent = nil
				got, err := deadletter.PurgeDead(t.Context(), pgdb.Of(s), tree.DefaultQueue, 10)
				require.NoError(t, err)
				require.Equal(t, min(left, 10), got.Entries)
				for sql, pages := range k.PagesOf(slices.DeleteFunc(r.Sent, func(st storetest.Statement) bool {
					return strings.Contains(strings.ToLower(st.SQL), "savepoint")
				})) {
					require.Less(t, pages, 200, "pages of %s", sql)
				}
				k.Exec(`DELETE FROM coppice.dead_jobs WHERE NOT kept`)
				k.Vacuum(`coppice.dead_jobs`)
			}
			require.Greater(t, k.QueryInt(`SELECT pg_relation_size('coppice.dead_jobs') / 8192`), 1_000)
		})
	}
}
