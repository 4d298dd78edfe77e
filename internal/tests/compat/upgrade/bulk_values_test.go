package upgrade_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/testutil/testcheck"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/migrations"
	"github.com/coppicehq/coppice/store"
)

// moreBulksSQL gives some operations of the dump the forms that it lacks, as the releases write them.
const moreBulksSQL = `
	UPDATE coppice.bulks SET pace = 2.5, tokens = -3 - 2.5e9, withheld_tokens = 2.5e9 WHERE filter ->> 'queue' = 'delete-variant';
	UPDATE coppice.bulks SET pace = 1000000, tokens = 1 - 1e15, withheld_tokens = 1e15 WHERE filter ->> 'queue' = 'retry-strict';
	UPDATE coppice.bulks SET options = '{"only": "guard", "guarded": {"release": true}, "cluster": {"matched": {"1": 2}}}'
	WHERE filter ->> 'queue' = 'retry-kind';
	UPDATE coppice.bulks SET filter = '{"failed_after": "guard", "queue": "delete-args",
		"guarded": {"queue": "delete-args", "all_args": [{"b":null,"a":1.10}, 2], "failed_after": "2020-01-01T00:00:00Z", "variants": true}}'
	WHERE filter ->> 'queue' = 'delete-args'`

func TestBulkOperationsKeepTheirPacesFiltersAndOptions(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	s := site{t: t, db: testdb.NewWith(t, testdb.Empty{})}
	restore(t, s.db, filepath.Join("testdata", "bulks", "0.6.0.sql"))
	s.exec(moreBulksSQL)
	letters := dlq.New(migrateWithoutLoss(t, s.db).Store())
	idOf := func(queue string) dlqtype.BulkID {
		return list[dlqtype.BulkID](t, s.db.Pool, `SELECT id FROM coppice.bulks WHERE filter ->> 'queue' = $1`, queue)[0]
	}
	get := func(queue string) *dlq.Bulk {
		b, err := letters.Bulk(t.Context(), idOf(queue))
		require.NoError(t, err)
		return b
	}

	assert.Equal(t, []string{"delete-variant 2.5 -3", "half-delete 1 0", "half-retry 1 0", "retry-strict 1000000 1", "send 1 0"},
		list[string](t, s.db.Pool, `SELECT concat_ws(' ', coalesce(filter ->> 'queue', filter ->> 'from', 'other'), pace, tokens)
			FROM (TABLE coppice.bulks UNION ALL TABLE coppice.rerun_bulks) b WHERE pace IS NOT NULL OR tokens <> 1 ORDER BY 1`))

	assert.Equal(t, dlq.Options{Reopen: true, Release: true}, get("retry-reopen").Options)
	assert.JSONEq(t, `{"release": true, "cluster": {"matched": {"1": 2}}}`, s.value(`options FROM coppice.bulks WHERE filter ->> 'queue' = 'retry-kind'`))
	filter := get("delete-args").Filter
	assert.Equal(t, []json.RawMessage{[]byte(`{"b":null,"a":1.10}`), []byte(`2`)}, filter.AllArgs)
	assert.Equal(t, 2020, filter.FailedAfter.Year())
}

func TestAConvertedFilterWithAnUnknownKeyDeletesNothing(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	db := testdb.NewWith(t, testdb.Empty{})
	restore(t, db, filepath.Join("testdata", "bulks", "0.6.0.sql"))
	id := list[dlqtype.BulkID](t, db.Pool, `UPDATE coppice.bulks SET filter = replace(filter::text, '"kinds"', '"sorts"')::json, state = 'running'
		WHERE filter ->> 'queue' = 'delete-kinds' RETURNING id`)[0]
	m, err := migrations.ForPool(db.Pool, db.Schema)
	require.NoError(t, err)
	_, err = m.Up(t.Context())
	require.NoError(t, err)
	st, err := store.New(db.Pool, db.Schema)
	require.NoError(t, err)
	defer testcheck.AssertInvariants(t, st)

	dead := count(t, db.Pool, `dead_jobs`)
	_, err = dlq.New(st).Run(t.Context(), id, nil)
	require.ErrorContains(t, err, `unknown field "sorts"`)
	assert.Equal(t, dead, count(t, db.Pool, `dead_jobs`))
}

// An operation from before 0.6.0 has no list of its matches, so only its converted filter keeps it from the other dead letters.
func TestAPausedDeleteWithoutAListTakesOnlyItsMatches(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	s := site{t: t, db: testdb.NewWith(t, testdb.Empty{})}
	restore(t, s.db, filepath.Join("testdata", "bulks", "0.6.0.sql"))
	var k storedBulks
	text, err := os.ReadFile(filepath.Join("testdata", "bulks", "0.6.0.json"))
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal(text, &k))
	// Only its list keeps the remaining one from a dead letter that an edit has made match.
	s.exec(`DELETE FROM coppice.job_bulk_entries WHERE bulk_id IN (SELECT id FROM coppice.bulks WHERE filter ->> 'queue' <> 'delete-edited')`)
	st := migrateWithoutLoss(t, s.db).Store()

	want := s.states()
	s.exec(`UPDATE coppice.bulks SET state = 'running', pace = NULL WHERE kind = 'delete'`)
	for _, id := range list[dlqtype.BulkID](t, s.db.Pool, `SELECT id FROM coppice.bulks WHERE kind = 'delete'`) {
		_, err := dlq.New(st).Run(t.Context(), id, nil)
		require.NoError(t, err)
	}
	for _, op := range operations() {
		for name := range op.changes {
			if strings.HasPrefix(op.command, "dlq delete") {
				delete(want, k.Letters[op.queue][name])
			}
		}
	}
	assert.Equal(t, want, s.states())
	testcheck.AssertInvariants(t, st)
}
