package deadletter

import (
	"context"
	"fmt"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
)

// CheckExclusions refuses a filter that excludes a cause which no dead letter has, for an action that cannot be undone. A mistyped id
// would spare nothing. A prepared filter passes: its causes may be those of other nodes, and whoever prepared it has checked them.
// Errors: [jobsql.ErrBadFilter].
func CheckExclusions(ctx context.Context, db *pgdb.DB, f DeadFilter) error {
	if err := f.normalize(); err != nil || f.excludedCauses != nil {
		return err
	}
	for _, id := range f.ExcludeCauses {
		switch found, err := MayMatch(ctx, db, DeadFilter{Causes: []string{id}}); {
		case err != nil:
			return err
		case !found:
			return fmt.Errorf("%w: no dead letter has the excluded cause %s, so it would spare nothing", jobsql.ErrBadFilter, id)
		}
	}
	return nil
}

// MayMatch reports whether a dead letter matches f, or a search of bounded length could not rule that out.
func MayMatch(ctx context.Context, db *pgdb.DB, f DeadFilter) (bool, error) {
	if err := Prepare(ctx, db, &f); err != nil || len(UnknownCauses(f)) > 0 {
		return false, err
	}
	sample, more, err := Sample(ctx, db, f, 1)
	return more || len(sample.IDs) > 0, err
}
