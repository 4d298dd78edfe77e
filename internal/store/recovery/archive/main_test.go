package archive_test

import (
	"testing"

	"github.com/coppicehq/coppice/internal/testutil/testdb"
)

func TestMain(m *testing.M) { testdb.Main(m) }
