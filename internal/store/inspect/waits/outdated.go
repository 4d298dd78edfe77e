package waits

import (
	"context"
	"slices"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/standing"
	"github.com/coppicehq/coppice/tree"
)

// outdatedRun is what the advice on outdated steps needs to know of their run.
type outdatedRun struct {
	standing.Obstacles

	queues  []string // of its schedule; nil: that was removed
	planned []string // the steps that a backfill, a trigger or a bulk operation is going to repeat
	paused  int64    // that operation, if it is paused
}

// These statements use the primary keys.
const (
	outdatedRunsSQL = `SELECT r.root_id, (SELECT queues FROM {s}.schedules WHERE name = r.schedule AND removed_at IS NULL), x.steps, coalesce(x.paused, 0),
		` + obstacleColumns + ` FROM {s}.period_runs r CROSS JOIN LATERAL (
			SELECT array_agg(step) AS steps, min(CASE WHEN (SELECT state = 'paused' FROM {s}.rerun_bulks WHERE id = x.bulk_id) THEN bulk_id ELSE 0 END) AS paused
			FROM {s}.need_repeats x WHERE (x.schedule, x.starts_at, x.position, x.kind) = (r.schedule, r.starts_at, r.position, r.kind)) x
		WHERE r.root_id = ANY ($1::bigint[])`
	schedulesSQL = `SELECT name, queues, {s}.once_steps({name}, name) FROM {s}.schedules WHERE name > ''`
)

// outdated is the outdated steps as one reader may see them.
type outdated struct {
	*standing.Outdated

	reader Reader
	runs   map[tree.ID]*outdatedRun
	queues map[string][]string  // by schedule
	once   map[tree.ID][]string // by run: the once-only steps among the sources of outdated work
}

func (r Reader) readOutdated(ctx context.Context) (*outdated, error) {
	o := &outdated{reader: r, runs: map[tree.ID]*outdatedRun{}, queues: map[string][]string{}, once: map[tree.ID][]string{}}
	err := pgdb.Pipeline(ctx, r.DB, pgdb.TxOptions{Snapshot: true}, func(tx pgdb.Tx) (err error) {
		if o.Outdated, err = standing.ReadOutdated(ctx, r.DB, tx); err != nil || o.Steps == nil {
			return err
		}
		var name string
		var queues, once []string
		declared := map[string][]string{}
		read := pgdb.ScanEach([]any{&name, &queues, &once}, func() {
			o.queues[name] = queues
			declared[name] = once
		})
		if err := pgdb.Queue(ctx, tx, r.DB.SQL(schedulesSQL), nil, read); err != nil {
			return err
		}
		if err := o.readOnce(ctx, tx, declared); err != nil {
			return err
		}
		var root tree.ID
		var run outdatedRun
		roots := pgdb.SortedUnique(pgdb.Column(o.Steps, func(s *standing.OutdatedStep) int64 { return int64(s.Tree) }))
		return pgdb.QueryTx(ctx, tx, r.DB.SQL(outdatedRunsSQL), []any{roots},
			pgdb.ScanEach(append([]any{&root, &run.queues, &run.planned, &run.paused}, obstacleTargets(&run.Obstacles)...), func() { o.runs[root] = new(run) }))
	})
	return o, r.DB.ExplainMissing(err)
}

// readOnce finds the sources that no repair repeats: those that are once-only in their runs, or that their schedules declare so.
func (o *outdated) readOnce(ctx context.Context, tx pgdb.Tx, declared map[string][]string) error {
	wasOnce, err := o.ReadOnceOnlySources(ctx, o.reader.DB, tx)
	for _, s := range o.Steps {
		if s.Source == s && (wasOnce[s.Job] || slices.Contains(declared[s.Schedule], s.Step)) {
			o.once[s.Tree] = append(o.once[s.Tree], s.Step)
		}
	}
	return err
}

// hides reports whether a schedule has jobs in queues that the reader may not see.
func (o *outdated) hides(schedule string) bool { return !o.reader.allows(o.queues[schedule]...) }
