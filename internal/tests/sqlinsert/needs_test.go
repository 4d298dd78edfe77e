package sqlinsert_test

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/storetest"
)

func TestATreeFromSQLHasNoNeeds(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	insert := func(field string) error {
		_, err := k.DB.Pool.Exec(t.Context(), `SELECT coppice.insert_tree($1)`, `{"kind": "a", "children": [{"kind": "b", `+field+`}]}`)
		return err
	}
	assert.ErrorContains(t, insert(`"needs": [{"previous": true}]`), "children[0].needs: applies only to a step of a schedule")
	require.NoError(t, insert(`"needs": [ ]`))
	require.NoError(t, insert(`"meta": {"coppice.needs": "[{\"previous\":true}]"}`))
	assert.Equal(t, "0", k.QueryText(`SELECT count(*)::text FROM coppice.jobs WHERE meta::text LIKE '%needs%'`))
}
