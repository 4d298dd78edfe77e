package store_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// slowly has every row of a table take a hundredth of a second that is changed while a condition holds, old being the row, and returns a store whose
// statements the server cuts off after a second: long enough for any other on a busy machine.
func (k *kit) slowly(table, change, when string) *store.Store {
	k.t.Helper()
	k.exec(`CREATE FUNCTION dawdle() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
		PERFORM pg_sleep(0.01);
		RETURN CASE TG_OP WHEN 'DELETE' THEN old ELSE new END;
	END $$`)
	k.exec(`CREATE TRIGGER dawdle BEFORE ` + change + ` ON coppice.` + table + ` FOR EACH ROW WHEN (` + when + `) EXECUTE FUNCTION dawdle()`)
	return k.limited("statement_timeout", "1s")
}

// limited returns a store for whose connections something is set.
func (k *kit) limited(setting, value string) *store.Store {
	k.t.Helper()
	config, err := pgxpool.ParseConfig(k.db.URL)
	require.NoError(k.t, err)
	config.ConnConfig.RuntimeParams[setting] = value
	pool, err := pgxpool.NewWithConfig(k.t.Context(), config)
	require.NoError(k.t, err)
	k.t.Cleanup(pool.Close)
	s, err := store.New(pool, k.db.Schema)
	require.NoError(k.t, err)
	return s
}

// TestWhatTakesTooLongTogetherIsDoneInParts is about all that is done to many rows at once, and tried again by somebody, or for ever.
func TestWhatTakesTooLongTogetherIsDoneInParts(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	const n = 150 // of which a hundred are too many
	many := func(options ...tree.Option) (nodes []*tree.Node) {
		for range n {
			nodes = append(nodes, tree.New(task{}, options...))
		}
		return nodes
	}
	for name, act := range map[string]func(k *kit){
		"a cancellation": func(k *kit) {
			ids := k.insert(wood().Add(many()...))
			out, err := k.slowly("jobs", "UPDATE OR DELETE", "true").Cancel(k.t.Context(), ids[0], store.ScopeTree, me())
			require.NoError(k.t, err)
			require.Equal(k.t, n+1, out.Cancelled)
		},
		"a deadline": func(k *kit) {
			k.insert(many(tree.Deadline(time.Hour))...)
			k.exec(`UPDATE coppice.jobs SET deadline_at = now() - interval '1 second'`)
			out, err := k.slowly("jobs", "UPDATE OR DELETE", "true").CloseOverdue(k.t.Context(), n)
			require.NoError(k.t, err)
			require.Equal(k.t, n, out.Cancelled)
		},
		"a hold": func(k *kit) {
			ids := k.insert(wood().Add(many()...))
			out, err := k.slowly("jobs", "UPDATE", "true").Hold(k.t.Context(), ids[0], store.ScopeTree, me())
			require.NoError(k.t, err)
			require.Equal(k.t, n+1, out.Changed)
			require.Equal(k.t, 1, k.number(`SELECT count(*) FROM coppice.audit`))
		},
		"a rescue": func(k *kit) {
			k.insert(many()...)
			w := k.worker()
			require.Len(k.t, k.claim(w, tree.DefaultQueue, n), n)
			k.expire(w)
			got, err := k.slowly("jobs", "UPDATE", "old.lost < new.lost").Rescue(k.t.Context(), 1_000)
			require.NoError(k.t, err)
			require.Equal(k.t, [2]int{n, 1}, [2]int{got.Retried, got.Workers})
		},
		"the errors of jobs that are gone": func(k *kit) {
			k.exec(`INSERT INTO coppice.job_errors (job_id, root_id, round, attempt, at, outcome, error) SELECT i, i, 0, 1, now() - interval '1 day', 'error', '' FROM generate_series(1, 1000) i`)
			removed, next, err := k.slowly("job_errors", "DELETE", "old.job_id % 7 = 0").PurgeErrors(k.t.Context(), time.Hour, 0)
			require.NoError(k.t, err)
			require.Equal(k.t, [2]int{1000, 1000}, [2]int{removed, int(next)})
		},
		"the audit": func(k *kit) {
			k.exec(`INSERT INTO coppice.audit (root_id, action, actor, at) SELECT i, 'hold', 'a', now() - interval '1 day' FROM generate_series(1, 1001) i`)
			removed, err := k.slowly("audit", "DELETE", "old.root_id % 7 = 0").PurgeAudit(k.t.Context(), time.Hour)
			require.NoError(k.t, err)
			require.Equal(k.t, 1000, removed)
		},
		"the history": func(k *kit) {
			k.db.PastMidnight(k.t)
			k.past(9, 1, 3000, "a")
			k.past(9, 3001, 1, "long")
			k.keepHistory("long", new(60*24*time.Hour))
			got, err := k.slowly("history", "DELETE", "old.id % 10 = 0").PurgeHistory(k.t.Context(), store.HistoryPages)
			require.NoError(k.t, err)
			require.Equal(k.t, 3000, int(got.Rows))
		},
		"what comes back of a day that was to go": func(k *kit) {
			part := k.past(9, 1, n, "a")
			k.exec(`ALTER TABLE coppice.history DETACH PARTITION coppice.` + part)
			k.exec(`INSERT INTO coppice.history_parts (name, dropping) VALUES ($1, true)`, part)
			k.keepHistory("a", new(60*24*time.Hour))
			got, err := k.slowly("history", "INSERT", "true").PurgeHistory(k.t.Context(), store.HistoryPages)
			require.NoError(k.t, err)
			require.Equal(k.t, [2]int{1, n}, [2]int{got.Dropped, k.history()})
		},
		"the tallies of dead letters": func(k *kit) {
			k.exec(`INSERT INTO coppice.dead_changes (n, queue, kind, reason, fingerprint)
				SELECT 1 - 2 * (i % 2), 'q' || i % 140 / 139, 'k', 'fatal', '' FROM generate_series(1, 20001) i`)
			got, err := k.slowly("dead_changes", "DELETE", "old.queue = 'q1'").FoldTallies(k.t.Context())
			require.NoError(k.t, err)
			require.Equal(k.t, 20001, got)
			k.exec(`TRUNCATE coppice.dead_tallies`)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			act(newKit(t))
		})
	}
}

// TestAJobThatCannotBeClosedHoldsUpNoOther has a trigger object to the end of one child of many.
func TestAJobThatCannotBeClosedHoldsUpNoOther(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	ids := k.insert(tree.New(task{}, tree.Deadline(time.Hour)).Add(wood(), wood(), wood(), wood(), wood()), wood(wood()))
	k.exec(`CREATE FUNCTION object() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE EXCEPTION 'not this one'; END $$`)
	k.exec(fmt.Sprintf(`CREATE TRIGGER object BEFORE DELETE ON coppice.jobs FOR EACH ROW WHEN (old.id = %d) EXECUTE FUNCTION object()`, ids[3]))
	k.exec(`UPDATE coppice.jobs SET deadline_at = now() - interval '1 second' WHERE deadline_at IS NOT NULL`)
	_, err := k.CloseOverdue(t.Context(), 10)
	require.NoError(t, err)
	for _, cancelled := range []int{4, 0} {
		swept, err := k.Sweep(t.Context(), ids[0])
		require.ErrorContains(t, err, fmt.Sprintf("job %d: ERROR: not this one", ids[3]))
		require.Equal(t, cancelled, swept.Cancelled)
	}
	k.exec(`DROP TRIGGER object ON coppice.jobs`)
	swept, err := k.Sweep(t.Context(), ids[0])
	require.NoError(t, err)
	require.Equal(t, 2, swept.Cancelled)
}

// TestADayIsMadeHoweverLongThatTakes reads a default partition, which takes longer than the server lets statements run that others wait for.
func TestADayIsMadeHoweverLongThatTakes(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newKit(t)
	k.db.PastMidnight(t)
	_, err := k.EnsureHistory(t.Context())
	require.NoError(t, err)
	k.exec(`INSERT INTO coppice.history_default (id, root_id, state, queue, kind, args, created_at, finished_at)
		SELECT i, i, 'completed', 'q', 'k', '{}', now(), now() - interval '30 days' FROM generate_series(1, 200000) i`)
	k.exec(`DROP TABLE coppice.` + k.text(`SELECT 'history_' || to_char((now() AT TIME ZONE 'UTC')::date + 3, 'YYYYMMDD')`))
	s := k.limited("statement_timeout", "10ms")
	require.Eventually(t, func() bool { // on a busy machine any statement may take as long
		made, _ := s.EnsureHistory(t.Context())
		return made == 1
	}, patience, 10*time.Millisecond)
}
