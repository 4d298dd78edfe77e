package deadletter

import (
	"testing"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/testutil/golden"
)

func TestGoldenSQLIsCurrent(t *testing.T) {
	t.Parallel()
	golden.SQL(t, pgdb.ExpandDefault, map[string]string{
		"lock_history":           lockIDsSQL("history", forUpdate),
		"restore_entries":        entriesSQL,
		"restore_over_limit":     overLimitSQL,
		"restore_stranded":       strandedSQL,
		"restore_lock_live":      lockLiveSQL(forUpdate),
		"restore_lock_dead":      lockIDsSQL(deadTable, forUpdate),
		"restore_undecided":      undecidedSQL().text,
		"restore_detach":         detachSQL,
		"restore_reopen":         reopenSQL(),
		"restore_reopen_parents": reopenParentsSQL,
		"restore":                restoreSQL().text,
		"restore_spread":         restoreSpreadSQL().text,
		"restore_singles":        restoreSinglesSQL().text,
		"restore_plan":           planSQL().text,
		"restore_successors":     successorsSQL().text,
		"restore_skip":           cancelSkippedSQL(),
		"restore_release":        releaseSQL,
		"edit":                   editDeadSQL,
		"delete_lock_live":       lockParentsSQL(forUpdate),
		"delete_lock_dead":       lockRemovedSQL(forUpdate),
		"delete":                 removeSQL().text,
		"purge_candidates":       purgeableSQL().text,
		"bulk_next_named":        namedNextSQL,
		"bulk_reload_entries":    reloadEntriesSQL,
	})
}
