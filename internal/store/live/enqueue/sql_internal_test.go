package enqueue

import (
	"testing"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/testutil/golden"
)

func TestGoldenSQLIsCurrent(t *testing.T) {
	t.Parallel()
	golden.SQL(t, pgdb.ExpandDefault, map[string]string{
		"insert_allocating":   insertAllocatingSQL(),
		"insert_plain":        insertPlainSQL,
		"insert_claimed":      insertClaimedSQL(),
		"insert_preallocated": insertPreallocatedSQL(),
		"insert_keyed":        insertKeyedSQL(),
		"insert_keyed_batch":  insertKeyedBatchSQL(),
		"replace":             replaceSQL(),
		"allocate_ids":        allocateIDsSQL,
		"key_holders":         holdersSQL,
		"existing_children":   existingChildrenSQL,
		"fan_out_lock":        lockFreeParentsSQL,
		"fan_out_suspend":     suspendParentsSQL,
	})
}
