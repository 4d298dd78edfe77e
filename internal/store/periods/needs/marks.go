package needs

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/standing"
	"github.com/coppicehq/coppice/tree"
)

// Marks is what needs add to the state of a run.
type Marks struct {
	Root     tree.ID
	Schedule string
	Waiting  bool // it has nothing to do until a need is met
	Outdated int  // steps
}

// waitingRunsSQL reads waiting_runs_pkey, without locks.
const waitingRunsSQL = `SELECT root_id, schedule FROM {s}.waiting_runs WHERE root_id > 0 AND idle AND (schedule IN (SELECT unnest($1::text[]))) IS TRUE`

// ReadMarks returns those runs of some schedules that have marks.
func ReadMarks(ctx context.Context, db *pgdb.DB, schedules ...string) (byRoot map[tree.ID]Marks, err error) {
	var outdated *standing.Outdated
	err = pgdb.Pipeline(ctx, db, pgdb.TxOptions{Snapshot: true}, func(tx pgdb.Tx) error {
		byRoot = map[tree.ID]Marks{}
		m := Marks{Waiting: true}
		err := pgdb.Queue(ctx, tx, db.SQL(waitingRunsSQL), []any{schedules}, pgdb.ScanEach([]any{&m.Root, &m.Schedule}, func() { byRoot[m.Root] = m }))
		if err == nil {
			outdated, err = standing.ReadOutdated(ctx, db, tx)
		}
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("read the waiting and outdated runs: %w", db.ExplainMissing(err))
	}
	wanted := pgdb.SetOf(schedules)
	for _, s := range outdated.Steps {
		if m := byRoot[s.Tree]; wanted[s.Schedule] && !s.IsLeftToItsRun() {
			byRoot[s.Tree] = Marks{Root: s.Tree, Schedule: s.Schedule, Waiting: m.Waiting, Outdated: m.Outdated + 1}
		}
	}
	return byRoot, nil
}

// Notes counts the steps of a run that need no action, but that its period should show.
type Notes struct {
	Root             tree.ID
	PossiblyOutdated int
	Waived           int // they do without a need
}

// notesSQL tells a waiver from an acceptance by used_at. It also uses need_steps_run and need_edges_pkey, without locks.
const notesSQL = `SELECT root_id, count(*) FILTER (WHERE NOT waived), count(*) FILTER (WHERE waived) FROM (
		SELECT s.root_id, s.job_id, false AS waived ` + standing.FromPossiblyOutdated + `
		UNION SELECT root_id, job_id, true FROM {s}.need_steps s WHERE root_id = ANY ($1::bigint[])
			AND (SELECT true FROM {s}.need_edges WHERE job_id = s.job_id AND waived_at IS NOT NULL AND used_at IS NULL LIMIT 1)) n
	GROUP BY root_id`

// ReadNotes returns the notes of at least the given runs, if they have any.
func ReadNotes(ctx context.Context, db *pgdb.DB, roots []tree.ID) (map[tree.ID]Notes, error) {
	rows, err := pgdb.QueryAll(ctx, db, pgdb.TxOptions{}, pgx.RowToStructByPos[Notes], notesSQL, pgdb.Bigints(roots))
	if err != nil {
		return nil, fmt.Errorf("read the waived and possibly outdated steps: %w", err)
	}
	byRoot := make(map[tree.ID]Notes, len(rows))
	for _, n := range rows {
		byRoot[n.Root] = n
	}
	return byRoot, nil
}
