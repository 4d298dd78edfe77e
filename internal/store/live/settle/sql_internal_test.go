package settle

import (
	"testing"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/testutil/golden"
)

func TestGoldenSQLIsCurrent(t *testing.T) {
	t.Parallel()
	golden.SQL(t, pgdb.ExpandDefault, map[string]string{
		"lock":                       lockSQL,
		"lock_dead":                  lockDeadSQL,
		"dead_letter":                deadLetterSQL(),
		"reschedule":                 rescheduleSQL,
		"stop":                       stopSQL(),
		"unpark_request":             jobsql.RequestUnparkSQL,
		"complete":                   completeByIDSQL().standalone,
		"complete_keyed":             completeByIDSQL().keyed,
		"complete_in_trees":          completeByIDSQL().trees,
		"cancel_in_trees":            completeByIDSQL().cancels,
		"complete_vacating":          completeAndVacateSQL().keyed,
		"complete_vacating_in_trees": completeAndVacateSQL().trees,
		"complete_located":           completeLocatedSQL().standalone,
		"complete_located_keyed":     completeLocatedSQL().keyed,
		"complete_located_in_trees":  completeLocatedSQL().trees,
	})
}
