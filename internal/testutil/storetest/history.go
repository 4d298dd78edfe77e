package storetest

import (
	"fmt"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/upkeep/retention"
)

// SeedHistory writes n standalone jobs of a queue, with ids from first on, to the history of the given number of days ago. It
// creates that day's partition if necessary and returns its name.
func (k *Fixture) SeedHistory(days, first, n int, queue string) (partition string) {
	k.T.Helper()
	day := k.QueryText(`SELECT to_char((now() AT TIME ZONE 'UTC')::date - $1::integer, 'YYYY-MM-DD')`, days)
	partition = "history_" + day[:4] + day[5:7] + day[8:]
	if k.QueryInt(`SELECT count(*) FROM pg_class WHERE relname = $1 AND relispartition`, partition) == 0 {
		k.Exec(fmt.Sprintf(`CREATE TABLE coppice.%s PARTITION OF coppice.history
			FOR VALUES FROM ('%s 00:00Z'::timestamptz) TO ('%s 00:00Z'::timestamptz + interval '1 day')`,
			partition, day, day))
		k.DisableAutovacuum() // a drop waits 200 ms for a lock, and autovacuum yields only after a second
	}
	k.Exec(`INSERT INTO coppice.history (id, root_id, state, queue, kind, args, created_at, finished_at)
		SELECT i, i, 'completed', $1, 'k', '{}', f, f FROM generate_series($2::integer, $3::integer) i
		CROSS JOIN LATERAL (SELECT ($4 || ' 00:00Z')::timestamptz + (i - $2::integer) * interval '1 millisecond' AS f) t`,
		queue, first, first+n-1, day)
	return partition
}

// HistoryCount returns the number of rows in the history.
func (k *Fixture) HistoryCount() int { return k.QueryInt(`SELECT count(*) FROM coppice.history`) }

// MustSetHistoryRetention sets how long a queue keeps its history. Nil restores the default.
func (k *Fixture) MustSetHistoryRetention(queue string, d *time.Duration) {
	k.T.Helper()
	_, err := k.SetHistoryRetention(k.T.Context(), queue, d, Actor())
	require.NoError(k.T, err)
}

// MustPurgeHistory runs one purge of the history.
func (k *Fixture) MustPurgeHistory() *retention.PurgeResult {
	k.T.Helper()
	got, err := retention.PurgeHistory(k.T.Context(), pgdb.Of(k), retention.DefaultPurgePages)
	require.NoError(k.T, err)
	return got
}
