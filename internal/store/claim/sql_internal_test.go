package claim

import (
	"testing"

	"github.com/coppicehq/coppice/internal/golden"
	"github.com/coppicehq/coppice/internal/store/pgdb"
)

func TestGoldenSQLIsCurrent(t *testing.T) {
	t.Parallel()
	golden.SQL(t, pgdb.ExpandDefault, map[string]string{
		"unpark":           unparkSQL,
		"unparked":         unparkedSQL,
		"promote":          promoteSQL,
		"next_due":         nextDueSQL,
		"scout_keyed":      scoutKeyedSQL,
		"promote_these":    promoteTheseSQL,
		"scout_due":        scoutDueSQL,
		"scout":            scoutSQL,
		"scout_pages":      scoutPagesSQL,
		"claim":            claimSearchSQL.whole,
		"claim_within":     claimSearchSQL.within,
		"careful":          carefulSearchSQL.whole,
		"careful_within":   carefulSearchSQL.within,
		"admit":            admitSearchSQL.whole,
		"admit_within":     admitSearchSQL.within,
		"flow":             flowSearchSQL.whole,
		"flow_within":      flowSearchSQL.within,
		"left":             leftSearchSQL.whole,
		"left_within":      leftSearchSQL.within,
		"unblocked":        unblockedSearchSQL.whole,
		"unblocked_within": unblockedSearchSQL.within,
	})
}
