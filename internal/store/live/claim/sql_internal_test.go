package claim

import (
	"testing"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/testutil/golden"
)

func TestGoldenSQLIsCurrent(t *testing.T) {
	t.Parallel()
	golden.SQL(t, pgdb.ExpandDefault, map[string]string{
		"unpark":              unparkSQL,
		"unparked":            unparkedSQL,
		"hand_over":           handOverGroupsSQL,
		"hand_over_limits":    handOverLimitsSQL,
		"hand_over_trees":     handOverTreesSQL,
		"hand_over_queue":     handOverQueueSQL,
		"promote":             promoteSQL,
		"poll":                pollSQL,
		"next_due":            nextDueSQL,
		"head_keyed":          headKeyedSQL,
		"promote_by_id":       promoteByIDSQL,
		"head_due":            headDueSQL,
		"head_plain":          headPlainSQL,
		"claim":               plainSearchSQL().whole,
		"claim_within":        plainSearchSQL().within,
		"probe":               probeSearchSQL().whole,
		"probe_within":        probeSearchSQL().within,
		"admit":               admitSearchSQL().whole,
		"admit_within":        admitSearchSQL().within,
		"saturated":           saturatedSearchSQL().whole,
		"saturated_within":    saturatedSearchSQL().within,
		"pass_over":           passOverSQL(),
		"park_backlog":        parkBacklogSearchSQL().whole,
		"park_backlog_within": parkBacklogSearchSQL().within,
		"left":                leftSearchSQL().whole,
		"left_within":         leftSearchSQL().within,
		"unblocked":           unblockedSearchSQL().whole,
		"unblocked_within":    unblockedSearchSQL().within,
	})
}
