package lease

import (
	"testing"

	"github.com/coppicehq/coppice/internal/golden"
	"github.com/coppicehq/coppice/internal/store/pgdb"
)

func TestGoldenSQLIsCurrent(t *testing.T) {
	t.Parallel()
	golden.SQL(t, pgdb.ExpandDefault, map[string]string{
		"rowless":    rowlessSQL,
		"claims_of":  claimsOfSQL,
		"held_by":    heldBySQL,
		"held_among": heldAmongSQL,
		"still_held": stillHeldSQL,
	})
}
