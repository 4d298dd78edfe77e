package store_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testdb"
	"github.com/coppicehq/coppice/internal/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// comeDue inserts n scheduled jobs that all came due at the same time, an interval ago.
func (k *kit) comeDue(n int, ago string) {
	k.t.Helper()
	k.exec(`INSERT INTO coppice.jobs (id, root_id, state, kind, queue, run_at, args)
		SELECT i, i, 'scheduled', 'task', 'default', now() - $2::interval, '{}'
		FROM (SELECT nextval('coppice.job_ids') AS i FROM generate_series(1, $1::integer)) ids`, n, ago)
}

func TestPromotionResumesWhereItStopped(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	k.comeDue(250, "1 hour")
	r := request(k.worker(), tree.DefaultQueue, 100)
	r.Promote = true
	promote := func() int {
		got, err := k.Claim(t.Context(), r)
		require.NoError(t, err)
		r.PromoteAfter = got.PromotedTo
		return got.Due
	}
	require.Equal(t, 100, promote())
	k.comeDue(1, "2 hours")
	require.Equal(t, 100, promote(), "among jobs with one due time")
	require.NotZero(t, r.PromoteAfter.ID)
	require.Equal(t, 50, promote(), "not the job before the position")
	require.Zero(t, r.PromoteAfter.ID)
	require.WithinDuration(t, time.Now(), r.PromoteAfter.RunAt, patience)
	r.PromoteAfter = store.Position{}
	require.Equal(t, 1, promote())
}

func TestPromotionAfterAPositionSkipsTheDeadEntriesOfAnOldSnapshot(t *testing.T) {
	t.Parallel()
	k := newSparseCrowd(t)
	w := k.worker()
	k.comeDue(5_000, "1 hour")
	k.holdSnapshot()
	k.exec(`DELETE FROM coppice.jobs`)
	s, scribe := k.recorded()
	r := request(w, tree.DefaultQueue, 1)
	r.Promote = true
	pages := func() int {
		scribe.sent = nil
		got, err := s.Claim(t.Context(), r)
		require.NoError(t, err)
		r.PromoteAfter = got.PromotedTo
		return k.explain(scribe.sent, "force_generic_plan", true)["promote"].buffers()
	}
	require.Greater(t, pages(), 500, "from the front")
	require.Less(t, pages(), 10)
}

func TestAScoutMakesDueJobsReadyPastThoseThatTheServerRejects(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for _, cutOff := range []bool{false, true} {
		t.Run(fmt.Sprint("cut off=", cutOff), func(t *testing.T) {
			t.Parallel()
			k := newSparseCrowd(t)
			config := k.db.Pool.Config()
			config.ConnConfig.Tracer = testdb.Intercept(func(_ context.Context, sql string, _ []any) string {
				if cutOff && store.StatementName(k.Store, sql) == "scout due" {
					return testdb.CutOff
				}
				return ""
			})
			s, _ := k.storeOn(config)
			k.comeDue(50, "1 hour")
			k.comeDue(1, "-1 hour")
			k.exec(`CREATE FUNCTION reject() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
					IF NEW.id = 3 THEN RAISE 'refused'; ELSIF NEW.id = 9 THEN RAISE query_canceled; END IF;
					RETURN NEW;
				END $$;
				CREATE TRIGGER reject BEFORE UPDATE ON coppice.jobs FOR EACH ROW EXECUTE FUNCTION reject()`)
			r := store.ScoutRequest{Queue: tree.DefaultQueue, WorkKinds: []string{"task"}, Limit: 30, Patience: patience}
			got, err := s.Scout(t.Context(), r)
			require.NoError(t, err)
			require.Equal(t, cutOff, got.CutOff)
			require.Len(t, got.Ready, 28)
			require.Equal(t, []tree.ID{3, 9}, got.Refused)
			require.ErrorContains(t, got.Refusal, "refused")
			require.EqualValues(t, 30, got.PromotedTo.ID, "it stopped at its limit")

			r.Limit = 100
			got, err = s.Scout(t.Context(), r)
			require.NoError(t, err)
			require.Len(t, got.Ready, 48)
			require.Equal(t, store.Position{RunAt: got.At}, got.PromotedTo)
		})
	}
}
