package migrations_test

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/testdb"
)

// A trigger is invisible where its statement is written. docs/internals/triggers.md says when one is worth that.
func TestTriggersAreFewAndActOnRows(t *testing.T) {
	t.Parallel()
	const text = `SELECT count(*), count(*) FILTER (WHERE tgrelid = 'coppice.audit'::regclass),
			ARRAY(SELECT proname::text FROM pg_proc WHERE pronamespace = 'coppice'::regnamespace AND prosrc ~ 'current_query|pg_stat_activity')
				|| array_agg(tgname::text) FILTER (WHERE pg_get_triggerdef(oid) ~ 'current_query')
		FROM pg_trigger WHERE NOT tgisinternal AND tgparentid = 0`
	var (
		all, onAudit int
		readText     []string
	)
	require.NoError(t, testdb.New(t).Pool.QueryRow(t.Context(), text).Scan(&all, &onAudit, &readText))
	assert.Positive(t, all)
	assert.LessOrEqual(t, all, 36)
	assert.Zero(t, onAudit, "the audit log records what has happened, and causes nothing")
	assert.Empty(t, readText, "these recognize a statement by its text")
}
