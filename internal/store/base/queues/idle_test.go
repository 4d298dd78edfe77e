package queues_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/base/queues"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
)

// A trigger pauses the queue during the first statement, which does not see the pause.
func TestQueuePausedWhileBeingForgottenStaysPaused(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	k.Exec(`INSERT INTO coppice.queues (name, idle_since) VALUES ('idle', now() - interval '40 days'), ('paused', now() - interval '40 days')`)
	k.Exec(`CREATE FUNCTION pause() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
			UPDATE coppice.queues SET paused_at = now() WHERE name = 'paused'; RETURN NULL; END $$;
		CREATE TRIGGER pause AFTER UPDATE ON coppice.queues FOR EACH STATEMENT WHEN (pg_trigger_depth() = 0) EXECUTE FUNCTION pause()`)
	n, err := queues.RemoveIdle(t.Context(), pgdb.Of(k), 30*24*time.Hour)
	require.NoError(t, err)
	require.Equal(t, 1, n)
	require.Equal(t, "paused", k.QueryText(`SELECT name FROM coppice.queues`))
}

func TestClearingSettingOfUnknownQueueChangesNothing(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	for name, set := range map[string]func() (bool, error){
		"limit": func() (bool, error) { return k.LimitQueue(t.Context(), "q", 0, storetest.Actor()) },
		"dead": func() (bool, error) {
			return deadletter.SetDeadRetention(t.Context(), pgdb.Of(k), "q", nil, storetest.Actor())
		},
		"floor": func() (bool, error) {
			return deadletter.SetDeadFloor(t.Context(), pgdb.Of(k), "q", nil, storetest.Actor())
		},
		"history": func() (bool, error) { return k.SetHistoryRetention(t.Context(), "q", nil, storetest.Actor()) },
	} {
		changed, err := set()
		require.NoError(t, err, name)
		require.False(t, changed, name)
	}
	require.Zero(t, k.QueryInt(`SELECT count(*) FROM coppice.queues`))
	require.Zero(t, k.QueryInt(`SELECT count(*) FROM coppice.audit`))
}
