package reaper_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/migrations"
	"github.com/coppicehq/coppice/reaper"
	"github.com/coppicehq/coppice/tree"
)

func TestAReaperRefusesASchemaThatExcludesItsVersion(t *testing.T) {
	t.Parallel()
	s, db := newStore(t)
	r := newReaper(t, s, reaper.Config{})
	require.NoError(t, r.Pass(t.Context()))
	insertAndFail(t, s, "b", tree.New(job{}, tree.Queue("b")))
	expireAll(t, s, db)
	const declare = `COMMENT ON TABLE coppice.goose_db_version IS 'Coppice schema version 9999; oldest program version %d'`
	exec(t, db, `INSERT INTO coppice.goose_db_version (version_id, is_applied) VALUES (9999, true); `+fmt.Sprintf(declare, 9999))

	require.ErrorAs(t, r.Pass(t.Context()), new(*migrations.NewerError))
	require.ErrorAs(t, r.Drain(t.Context(), reaper.DrainOptions{}), new(*migrations.NewerError))
	r.Tick()()
	require.Equal(t, 1, queryInt(t, db, countDead))

	exec(t, db, fmt.Sprintf(declare, 1))
	r.Tick()()
	require.Zero(t, queryInt(t, db, countDead))
}
