package schedule

import (
	"context"
	"fmt"
	"slices"
	"strconv"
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

// neededSchema returns the oldest program version that would run the schedule correctly, or 0 for any. Every save stores it.
func (r *row) neededSchema() int32 {
	hasTime := slices.ContainsFunc(r.Params, func(p params.Param) bool { return p.Time != "" })
	if hasTime || r.Overlap == OverlapWait || r.backfill.needsPlan() {
		return periodsSchema
	}
	return 0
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
