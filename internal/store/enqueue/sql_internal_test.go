package enqueue

import (
	"testing"

	"github.com/coppicehq/coppice/internal/golden"
	"github.com/coppicehq/coppice/internal/store/pgdb"
)

func TestGoldenSQLIsCurrent(t *testing.T) {
	t.Parallel()
	golden.SQL(t, pgdb.ExpandDefault, map[string]string{
		"insert_at_once": insertOnceSQL,
		"insert_plain":   insertPlainSQL,
		"insert_alone":   insertAloneSQL,
		"insert_known":   insertKnownSQL,
		"insert_keyed":   insertKeyedSQL,
		"draw_ids":       drawSQL,
		"key_holders":    holdersSQL,
		"children_there": childrenThereSQL,
	})
}
