package storetest

import (
	"slices"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/enqueue"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// MustInsert inserts jobs and trees and returns all their ids, in preorder.
func (k *Fixture) MustInsert(nodes ...*tree.Node) []tree.ID {
	k.T.Helper()
	rows, err := k.Insert(k.T.Context(), PlanOf(k.T, nodes...))
	require.NoError(k.T, err)
	ids := make([]tree.ID, len(rows))
	for i, r := range rows {
		ids[i] = r.ID
	}
	return ids
}

// MustAddChildren adds children to an open parent.
func (k *Fixture) MustAddChildren(parent tree.ID, nodes ...*tree.Node) *enqueue.AddResult {
	k.T.Helper()
	got, err := enqueue.AddChildren(k.T.Context(), pgdb.Of(k), parent, k.MustFanOut(nodes...))
	require.NoError(k.T, err)
	return got
}

// MustCancel cancels a job with the given scope.
func (k *Fixture) MustCancel(id tree.ID, scope store.Scope) storetype.Cancelled {
	k.T.Helper()
	out, err := k.Cancel(k.T.Context(), id, scope, Actor())
	require.NoError(k.T, err)
	return out
}

// MustJob reads a job, whether it is live, dead or in the history.
func (k *Fixture) MustJob(id tree.ID) *store.JobRow {
	k.T.Helper()
	row, err := k.Job(k.T.Context(), id)
	require.NoError(k.T, err)
	return row
}

// States returns the state of each job.
func (k *Fixture) States(ids ...tree.ID) []tree.State {
	k.T.Helper()
	out := make([]tree.State, len(ids))
	for i, id := range ids {
		out[i] = k.MustJob(id).State
	}
	return out
}

// RequireState requires that all the jobs are in the given state.
func (k *Fixture) RequireState(state tree.State, ids ...tree.ID) {
	k.T.Helper()
	others, err := k.QueryIDs(`SELECT id FROM unnest($1::bigint[]) AS u(id) WHERE $2 IS DISTINCT FROM coalesce(
		(SELECT state FROM coppice.jobs j WHERE j.id = u.id), (SELECT state FROM coppice.dead_jobs d WHERE d.id = u.id),
		(SELECT state FROM coppice.history h WHERE h.id = u.id ORDER BY finished_at DESC LIMIT 1))`, ids, state)
	require.NoError(k.T, err)
	require.Empty(k.T, others, "not %s", state)
}

// Counters returns a job's numbers of pending, completed, dead and cancelled children.
func Counters(row *store.JobRow) [4]int {
	return [4]int{row.Pending, row.Completed, row.Dead, row.Cancelled}
}

// Reasons returns the reasons in a job's explanation, of which there must be at least one.
func (k *Fixture) Reasons(id tree.ID) (out []store.Because) {
	k.T.Helper()
	e, err := k.Explain(k.T.Context(), id)
	require.NoError(k.T, err)
	require.NotEmpty(k.T, e.Reasons, "job %d is %s, but has no reason", id, e.State)
	for _, o := range e.Reasons {
		out = append(out, o.Because)
	}
	return out
}

// Obstacle returns the obstacle with the given reason from a job's explanation.
func (k *Fixture) Obstacle(id tree.ID, because store.Because) store.Obstacle {
	k.T.Helper()
	e, err := k.Explain(k.T.Context(), id)
	require.NoError(k.T, err)
	i := slices.IndexFunc(e.Reasons, func(o store.Obstacle) bool { return o.Because == because })
	require.GreaterOrEqual(k.T, i, 0, "%v", e.Reasons)
	return e.Reasons[i]
}

// WatchReadiness installs a trigger that records each time a waiting job becomes ready or scheduled, and how many live children it
// has at that moment. The record is independent of what the store reports.
func (k *Fixture) WatchReadiness() {
	k.T.Helper()
	k.Exec(`CREATE TABLE readied (id bigint NOT NULL, live bigint NOT NULL);
		CREATE FUNCTION note_readied() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
			INSERT INTO readied SELECT new.id, (SELECT count(*) FROM coppice.jobs c WHERE c.parent_id = new.id);
			RETURN NULL;
		END $$;
		CREATE TRIGGER note_readied AFTER UPDATE ON coppice.jobs FOR EACH ROW
			WHEN (old.state = 'waiting' AND new.state IN ('ready', 'scheduled')) EXECUTE FUNCTION note_readied()`)
}

// RequireReadiedOnce requires that n jobs became ready since WatchReadiness, each once and none with live children.
func (k *Fixture) RequireReadiedOnce(n int) {
	k.T.Helper()
	require.Equal(k.T, n, k.QueryInt(`SELECT count(DISTINCT id) FROM readied`), "finalizers that became ready")
	require.Equal(k.T, n, k.QueryInt(`SELECT count(*) FROM readied`), "times that a finalizer became ready")
	require.Zero(k.T, k.QueryInt(`SELECT count(*) FROM readied WHERE live > 0`), "finalizers that became ready early")
}
