package needs

import (
	"context"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/tree"
)

// Declared is a need that a definition gives a step, in one of its periods.
type Declared struct {
	Schedule, Step string
	Period         period.Period
	Need           tree.Need // it names a schedule, even if that is the step's own
}

// EachCovered calls visit with each period that the needs would cover now. It takes no locks.
func EachCovered(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, declared []Declared, visit func(Declared, period.Period)) error {
	steps := pgdb.Column(declared, func(d Declared) step {
		return step{schedule: d.Schedule, period: d.Period, needs: []tree.Need{d.Need}}
	})
	all, err := readTimetables(ctx, db, tx, steps)
	if err != nil {
		return err
	}
	for i, d := range declared {
		periods, _ := all.periods(&steps[i], d.Need, d.Need.Schedule) // a need that cannot be met covers none
		for _, p := range periods {
			p.Start = p.Start.UTC() // so that keys can be compared
			visit(d, p)
		}
	}
	return nil
}
