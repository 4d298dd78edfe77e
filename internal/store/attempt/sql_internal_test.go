package attempt

import (
	"testing"

	"github.com/coppicehq/coppice/internal/golden"
	"github.com/coppicehq/coppice/internal/store/pgdb"
)

func TestGoldenSQLIsCurrent(t *testing.T) {
	t.Parallel()
	golden.SQL(t, pgdb.ExpandDefault, map[string]string{
		"results":       resultPagesSQL,
		"valid_claims":  validClaimsSQL,
		"dead_children": deadChildrenSQL,
	})
}
