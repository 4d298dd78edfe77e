package standing

import (
	"context"
	"encoding/json"
	"time"

	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/internal/util/cron"
	"github.com/coppicehq/coppice/tree"
)

// forgottenRunSQL reads the live root $2 and its schedule, if neither it nor the tree $1 that it repeats has a record. A failure job or a
// detached orphan has a tick too, but is no run. It uses the primary keys and audit_tree, without locks.
const forgottenRunSQL = `SELECT s.name, s.cron, s.zone, coalesce(s.params::text, '[]'), coalesce(r.meta ->> '` + reserved.ScheduledAt + `', ''),
		coalesce(substring(r.meta ->> '` + reserved.ScheduleCause + `' FROM '^(tick|backfill)$'), '` + Triggered + `'), r.kind, r.args::text
	FROM (SELECT * FROM {s}.jobs WHERE id = $2::bigint OFFSET 0) r
	CROSS JOIN LATERAL (SELECT * FROM {s}.schedules
		WHERE name = CASE WHEN ` + jobsql.RootMayHaveSchedule + ` THEN r.meta ->> '` + reserved.Schedule + `' END OFFSET 0) s
	WHERE r.queue = ANY (s.queues) AND ` + jobsql.RootIsNoFailureJob + `
		AND NOT EXISTS (SELECT FROM {s}.period_runs WHERE root_id IN ($1::bigint, $2::bigint))
		AND (SELECT bool_or(action = 'detach' AND job_id = root_id) FROM {s}.audit
			WHERE root_id = coalesce((SELECT original_id FROM {s}.reruns WHERE root_id = $1::bigint), $1::bigint)) IS NOT TRUE`

// forgottenRun is a row of forgottenRunSQL.
type forgottenRun struct {
	schedule, cron, zone, params string
	tick, cause, kind            string
	args                         []byte
}

// RecordRerunOfForgotten records the tree rerun, which tx has inserted, if the scheduled run that it repeats has no record to copy. That is
// so if the schedule was deleted and created again, or if the run was stored before periods had records. It locks only new rows.
func RecordRerunOfForgotten(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, forgotten, rerun tree.ID) error {
	var f forgottenRun
	read := pgdb.ScanTxRow(&f.schedule, &f.cron, &f.zone, &f.params, &f.tick, &f.cause, &f.kind, &f.args)
	if err := pgdb.QueryTx(ctx, tx, db.SQL(forgottenRunSQL), []any{int64(forgotten), int64(rerun)}, read); err != nil {
		return err
	}
	var tick time.Time
	if hasTick := tick.UnmarshalText([]byte(f.tick)) == nil; !hasTick { // there is no such run, or someone has made up its metadata
		return nil
	}
	s := Schedule{Name: f.schedule, Now: tick}
	if err := json.Unmarshal([]byte(f.params), &s.Params); err != nil {
		return err
	}
	s.Cron, _ = cron.Parse(f.cron, f.zone) // nil if this host does not know the zone
	run, err := s.matchForgotten(ctx, db, tx, f.cause, s.paramsIn(db.Cipher(), f.kind, f.args))
	if err != nil {
		return err
	}
	run.Root, run.Tick = rerun, tick
	return period.Start(ctx, db, tx, run)
}

// matchForgotten returns the record of a run that was due at s.Now. Its params name the period best, because the schedule may have
// changed since. A trigger has a period only if they can be read.
func (s Schedule) matchForgotten(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, cause string, given map[string]string) (period.Run, error) {
	run := period.Run{Schedule: s.Name, Cause: cause}
	if s.Cron == nil {
		return s.withoutPeriod(run), nil
	}
	calendar := period.NewCalendar(s.Cron, s.Params)
	value := given[calendar.Param()]
	if cause == Triggered {
		isUnreadable := given == nil && len(s.Params) > 0
		if isUnreadable || calendar.Param() != "" && value == "" {
			return s.withoutPeriod(run), nil
		}
		return s.Match(ctx, db, tx, cause, given)
	}
	run.Period = calendar.Of(s.Now)
	if named, err := calendar.Parse(value); value != "" && err == nil {
		run.Start, run.Value = named.Start, named.Value
	}
	return run, nil
}
