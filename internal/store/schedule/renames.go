package schedule

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/store/storetype"
)

// PausedPipeline is a pipeline whose schedule is paused, or whose own queue is.
type PausedPipeline struct {
	Name, Cron string
	Document   []byte
	Path       string   // as in [File]; empty if no worker has recorded it
	Digests    []string // of its files

	SchedulePaused, QueuePaused bool
	Note                        string // of the schedule's pause

	// Successors are those of the caller's pipelines that can have taken its place: the new ones, and those that stopped being
	// declared when it appeared, as if a rename were rolled back.
	Successors []string
	// JustLeft says that no worker serves it, and that none of the caller's pipelines was declared for much longer.
	JustLeft bool
}

// rolloutTime is for how long workers are expected to serve both names of a renamed pipeline.
const rolloutTime = 10 * time.Minute

// pausedPipelinesSQL reads all of schedules_pkey, and probes it and queues_pkey, and scans workers, without locks. A pipeline
// has stopped being declared if its declaration has expired, or if no other worker has it and either a reload brings it back, or the
// paused one has since been loaded without it. If that one is still served, the two may just have separate workers, so the caller's
// must also have been gone before the pause.
const pausedPipelinesSQL = `SELECT name, cron, job::text, coalesce(file_path, ''), file_digests,
		paused_at IS NOT NULL, q.pause IS NOT NULL, coalesce(note, ''),
		ARRAY(SELECT u.name FROM unnest($1::text[]) AS u(name) WHERE coalesce((
			SELECT n.owner IS NOT DISTINCT FROM s.owner AND n.created_at < s.created_at
				AND n.seen_at < s.created_at + $2::bigint * interval '1 microsecond'
				AND (n.seen_at < s.seen_at - $3::bigint * interval '1 microsecond'
					OR (((s.name = ANY ($4::text[]) AND n.name <> ALL ($4::text[]))
						OR (coalesce(n.file_loaded_at, '-infinity') < s.file_loaded_at AND (NOT q.served OR n.seen_at < greatest(s.paused_at, q.pause))))
					AND NOT EXISTS (
						SELECT FROM {s}.workers w WHERE w.expires_at > now() AND NOT w.stopping AND n.kind = ANY (w.kinds || w.finalizes)))) IS TRUE
			FROM {s}.schedules n WHERE n.name = u.name), true)),
		NOT q.served
		AND NOT EXISTS (SELECT FROM {s}.schedules n WHERE n.name = ANY ($1::text[]) AND n.seen_at > s.seen_at + $2::bigint * interval '1 microsecond')
	FROM {s}.schedules s, LATERAL (SELECT (SELECT paused_at FROM {s}.queues WHERE name = s.name) AS pause,
		EXISTS (SELECT FROM {s}.workers w WHERE w.expires_at > now() AND NOT w.stopping AND s.kind = ANY (w.kinds || w.finalizes)) AS served) q
	WHERE name > '' AND owner = '` + PipelineOwner + `' AND name <> ALL ($1::text[]) AND (paused_at IS NOT NULL OR q.pause IS NOT NULL)
	ORDER BY seen_at DESC`

// PausedPipelines returns the paused pipelines other than those that the caller serves, the most recently declared first.
// before has those that it served until a reload.
func PausedPipelines(ctx context.Context, db *pgdb.DB, served, before []string) ([]PausedPipeline, error) {
	found, err := pgdb.QueryAll(ctx, db, pgdb.AdHoc(), pgx.RowToStructByPos[PausedPipeline], pausedPipelinesSQL,
		served, rolloutTime.Microseconds(), declarationLease.Microseconds(), before)
	if err != nil {
		return nil, fmt.Errorf("list the paused pipelines: %w", db.ExplainMissing(err))
	}
	return found, nil
}

// lostPauseSQL updates the locked row, by schedules_pkey.
const lostPauseSQL = `UPDATE {s}.schedules SET lost_pause_of = $2::text WHERE name = $1::text AND lost_pause_of IS DISTINCT FROM $2::text`

// Succeed creates the schedule of a pipeline that replaces a paused one, unless it exists. In the same transaction, so that no tick
// can come between, it either keeps the pause or records for the status that the pause was lost.
func Succeed(ctx context.Context, db *pgdb.DB, p *Prepared, old PausedPipeline, keepPause bool, by storetype.By) error {
	return wrap(db, "declare", p.Name(), pgdb.Pipeline(ctx, db, txOptions(), func(tx pgdb.Tx) error {
		s, err := insert(ctx, db, tx, p, PipelineOwner, by)
		if errors.Is(err, ErrExists) {
			s, err = lock(ctx, db, tx, lockSQL, p.Name())
		}
		switch {
		case err != nil, s.paused():
		case !keepPause:
			err = db.ExecTx(ctx, tx, lostPauseSQL, s.Name, old.Name)
		case old.SchedulePaused:
			err = s.pause(ctx, by)
		}
		if err != nil {
			return err
		}
		s.plan()
		return s.save(ctx)
	}))
}
