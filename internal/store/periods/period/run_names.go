package period

import (
	"cmp"
	"context"
	"time"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/util/cron"
	"github.com/coppicehq/coppice/tree"
)

// RunName names a tree of a schedule by its period, for the plans of retries and reruns.
type RunName struct {
	Root     tree.ID
	Schedule string
	Period   string // the value of the param, or else the tick in the schedule's zone

	start, tick time.Time
}

// Compare orders runs by schedule and period.
func (n RunName) Compare(o RunName) int {
	return cmp.Or(cmp.Compare(n.Schedule, o.Schedule), n.start.Compare(o.start), n.tick.Compare(o.tick), cmp.Compare(n.Root, o.Root))
}

// runNamesSQL uses the primary keys, without locks. It looks up no tree if there are no records.
const runNamesSQL = `SELECT r.root_id, r.schedule, r.kind, r.value, r.starts_at, r.tick,
		coalesce((SELECT zone FROM {s}.schedules WHERE name = r.schedule), '')
	FROM unnest($1::bigint[]) AS u(root) CROSS JOIN LATERAL (SELECT * FROM {s}.period_runs WHERE root_id = u.root OFFSET 0) r
	WHERE r.kind IS NOT NULL AND (SELECT true FROM {s}.period_runs ORDER BY root_id DESC LIMIT 1)`

// RunNames names those of the trees that have a period, in the order of roots.
func RunNames(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, roots []tree.ID) (names []RunName, err error) {
	var n RunName
	var kind Kind
	var zone string
	zones := map[string]*time.Location{}
	read := pgdb.ScanEach([]any{&n.Root, &n.Schedule, &kind, &n.Period, &n.start, &n.tick, &zone}, func() {
		if kind == ByTick {
			if zones[zone] == nil {
				location, _ := cron.LoadZone(zone) // this program may not know it
				zones[zone] = cmp.Or(location, time.UTC)
			}
			n.Period = n.tick.In(zones[zone]).Format(time.RFC3339)
		}
		names = append(names, n)
	})
	err = pgdb.QueryTx(ctx, tx, db.SQL(runNamesSQL), []any{pgdb.Bigints(roots)}, read)
	return names, err
}
