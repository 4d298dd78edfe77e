package settle

import (
	"testing"

	"github.com/coppicehq/coppice/internal/golden"
	"github.com/coppicehq/coppice/internal/store/jobsql"
	"github.com/coppicehq/coppice/internal/store/pgdb"
)

func TestGoldenSQLIsCurrent(t *testing.T) {
	t.Parallel()
	golden.SQL(t, pgdb.ExpandDefault, map[string]string{
		"lock":                      LockSQL,
		"lock_dead":                 LockDeadSQL,
		"dead_letter":               DeadLetterSQL,
		"reschedule":                RescheduleSQL,
		"stop":                      StopSQL,
		"end":                       endSQL,
		"mark":                      jobsql.RequestUnparkSQL,
		"complete":                  CompletionsByIDSQL.alone,
		"complete_keyed":            CompletionsByIDSQL.keyed,
		"complete_in_trees":         CompletionsByIDSQL.trees,
		"complete_located":          completionsLocatedSQL.alone,
		"complete_located_keyed":    completionsLocatedSQL.keyed,
		"complete_located_in_trees": completionsLocatedSQL.trees,
	})
}
