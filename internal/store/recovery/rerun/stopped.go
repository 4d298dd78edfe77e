package rerun

import (
	"context"

	"github.com/coppicehq/coppice/internal/store/base/endstate"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// overrules begins the warning about a job that an operator cancelled or rejected.
const overrules = "work that an operator stopped runs again: "

func warnOfStopped(s endstate.Stopped) string { return overrules + s.String() }

// stoppedWarnings says whose decision the rerun of a tree overrules.
func stoppedWarnings(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, jobs []*job) ([]string, error) {
	unfinished := map[tree.ID]bool{}
	for _, j := range jobs {
		if j.state != tree.Completed && j.repeatsWork() {
			unfinished[j.ID] = true
		}
	}
	if len(unfinished) == 0 {
		return nil, nil
	}
	found, err := endstate.FirstStopped(ctx, db, tx, []tree.ID{jobs[0].ID}, func(id tree.ID) bool { return unfinished[id] })
	return pgdb.Column(found, warnOfStopped), err
}
