package schedule

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/params"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/migrations"
)

// KnowsSettings returns the expressions that tell the triggers on schedules how new this program is. Without them, the triggers
// refuse to run or redefine a schedule that needs a newer one (docs/internals/schedules.md, Older releases).
func KnowsSettings() string {
	return `set_config('coppice.knows_schedule_params', 'on', true), set_config('coppice.knows_schema', '` +
		strconv.FormatInt(migrations.Latest(), 10) + `', true)`
}

// periodsSchema is the first program version that knows time params, OverlapWait and backfills by period.
const periodsSchema = 87

// needsSchema is the first that knows needs.
const needsSchema = 96

// neededSchema returns the oldest program version that would run the schedule correctly, or 0 for any. Every save stores it.
func (r *row) neededSchema() int32 {
	if r.hasNeeds {
		return needsSchema
	}
	hasTime := slices.ContainsFunc(r.Params, func(p params.Param) bool { return p.Time != "" })
	if hasTime || r.Overlap == OverlapWait || r.backfill.needsPlan() {
		return periodsSchema
	}
	return 0
}

// onlyOlderWorkersSQL reports whether the kind $1 has live workers, and all are from releases up to 0.4.0, which leave
// knows_run_leases empty. It scans workers, without locks.
const onlyOlderWorkersSQL = `SELECT bool_and(knows_run_leases IS NULL) IS TRUE FROM {s}.workers
	WHERE expires_at > now() AND $1::text = ANY (kinds || finalizes)`

// checkOlderWorkers refuses a backfill that would shut out all schedulers of a pipeline file, and so stop its regular ticks. Other
// schedules may have a scheduler apart from their workers, so they only get a warning.
func (s *locked) checkOlderWorkers(ctx context.Context, b *backfillState) (warnings []string, err error) {
	if !b.needsPlan() {
		return nil, nil
	}
	var onlyOlder bool
	err = pgdb.QueryTx(ctx, s.tx, s.db.SQL(onlyOlderWorkersSQL), []any{s.Kind}, pgdb.ScanTxRow(&onlyOlder))
	if err != nil || !onlyOlder {
		return nil, err
	}
	const text = "all its workers are from release 0.4.0 or earlier, whose schedulers would run neither this backfill nor the regular ticks; " +
		"upgrade one first, or backfill a range of ticks without skipping steps"
	if s.Owner != "" && strings.HasPrefix(s.Kind, params.RootKindPrefix) {
		return nil, conflictf(text)
	}
	return []string{text}, nil
}

// Outdated is the last program that tried to run a schedule whose settings it does not know.
type Outdated struct {
	Schedule string
	Program  string // its application name, role and address
	Ago      time.Duration
	Needs    int // the schema version that a program must know; 0: any release after 0.3.0 will do
}

// outdatedSQL reads all of schedules_pkey, without locks. A program shows itself only when a tick is due, so the record counts for a
// little longer than a daily schedule takes.
var outdatedSQL = `SELECT name, outdated_program, ` + pgdb.Nanos("now() - outdated_at") + `, needs_schema FROM {s}.schedules
	WHERE name > '' AND removed_at IS NULL AND (params IS NOT NULL OR continue_on_failure OR needs_schema > 0)
		AND outdated_at > now() - interval '25 hours' ORDER BY name`

// ListOutdated returns the programs that were recently too old for a schedule.
func ListOutdated(ctx context.Context, db *pgdb.DB) ([]Outdated, error) {
	found, err := pgdb.QueryAll(ctx, db, pgdb.AdHoc(), pgx.RowToStructByPos[Outdated], outdatedSQL)
	if err != nil {
		return nil, fmt.Errorf("list outdated schedulers: %w", db.ExplainMissing(err))
	}
	return found, nil
}
