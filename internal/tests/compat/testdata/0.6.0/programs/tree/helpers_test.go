package tree_test

import (
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"testing"
)

func TestMain(m *testing.M) { testdb.Main(m) }
