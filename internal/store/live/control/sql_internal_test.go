package control

import (
	"testing"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/testutil/golden"
)

func TestGoldenSQLIsCurrent(t *testing.T) {
	t.Parallel()
	golden.SQL(t, pgdb.ExpandDefault, map[string]string{"end_jobs": endJobsSQL()})
}
