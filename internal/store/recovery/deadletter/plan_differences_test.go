package deadletter_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
)

func TestDifferencesAreWithinAKindBoundedAndNeverHidden(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	k.Exec(`INSERT INTO coppice.dead_jobs (id, root_id, state, reason, kind, queue, args, attempt, checkpoint)
		SELECT i, i, 'dead', 'fatal', CASE WHEN i > 30 THEN 'mail' ELSE 'order' END, 'q', '{}', 1,
			CASE WHEN i > 30 THEN json_build_object('stage', CASE WHEN i > 37 THEN 'sent' ELSE 'rendering' END) END FROM generate_series(1, 40) i;
		INSERT INTO coppice.job_logs (job_id, claim_seq, worker_id, size, attempt, round, discarded, status, kind, log)
		SELECT id, 1, 1, 10, 1, 0, false, 'failed', kind, json_build_object('text', 'accepted ' || id) FROM coppice.dead_jobs WHERE id > 20;
		UPDATE coppice.dead_jobs SET lost = 1 WHERE id = 1; SELECT setval('coppice.job_ids', 100)`)
	find := func(jobs, logBytes int) deadletter.Differences {
		found, err := deadletter.FindDifferencesWithin(t.Context(), pgdb.Of(k.Store), deadletter.DeadFilter{All: true}, jobs, logBytes)
		require.NoError(t, err)
		return found
	}
	part := func(n int, where ...string) dlqtype.SplitPart { return dlqtype.SplitPart{Where: where, Count: n} }
	require.Equal(t, deadletter.Differences{Further: []deadletter.Split{
		{Reason: `an attempt logged "accepted"`, Unevaluated: 1, Parts: []dlqtype.SplitPart{
			part(10, "kind=order", "log~accepted"), part(19, "kind=order", "log!~accepted"), part(10, "kind!=order"),
		}},
		{Reason: "checkpoint.stage differs", Parts: []dlqtype.SplitPart{
			part(3, "kind=mail", `checkpoint.stage="sent"`), part(7, "kind=mail", `checkpoint.stage!="sent"`), part(30, "kind!=mail"),
		}},
	}}, find(40, 200))

	for _, sample := range []deadletter.Differences{find(25, 200), find(40, 120)} {
		require.InDelta(t, 25, sample.Sampled, 14)
		require.Equal(t, sample.Sampled, sample.Further[0].Sampled)
	}

	k.Exec(`INSERT INTO coppice.queues (name, hidden) VALUES ('q', true) ON CONFLICT (name) DO UPDATE SET hidden = true`)
	require.Equal(t, deadletter.Differences{Unreadable: 20}, find(40, 200))
}
