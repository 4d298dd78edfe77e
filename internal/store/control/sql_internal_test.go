package control

import (
	"testing"

	"github.com/coppicehq/coppice/internal/golden"
	"github.com/coppicehq/coppice/internal/store/pgdb"
)

func TestGoldenSQLIsCurrent(t *testing.T) {
	t.Parallel()
	golden.SQL(t, pgdb.ExpandDefault, map[string]string{"end_jobs": endJobsSQL})
}
