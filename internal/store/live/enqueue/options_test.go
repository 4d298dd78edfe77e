package enqueue_test

import (
	"encoding/json"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/enqueue"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

// These tests fail for each place that a new job option has not reached.

// Each field of a spec is set in turn. It must change the stored row, and in the same way on every path.
func TestEveryFieldOfASpecIsStoredAndReplaced(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	in := storetest.NewInserter(t)
	samples := map[reflect.Type]any{}
	for _, v := range []any{
		3, 0.5, true, "word", time.Hour, new(time.Hour), time.Now().Add(5 * time.Hour), new(tree.Backoff{}.WithDefaults()),
		[]string{"tag"},
		map[string]string{"key": "value"},
		json.RawMessage("7"), tree.Proceed, tree.LostDeadLetter,
	} {
		samples[reflect.TypeOf(v)] = v
	}
	// stored inserts a job next to others, and returns its row without ids and with times in hours from now.
	stored := func(change func(*tree.Spec), others ...*tree.Node) (row string) {
		defer in.Exec(`DELETE FROM coppice.jobs`)
		plan := storetest.PlanOf(t, append([]*tree.Node{tree.New(storetest.Item{})}, others...)...)
		change(&plan.Specs[0])
		out, err := enqueue.Insert(t.Context(), pgdb.Of(in.Store), plan)
		require.NoError(t, err)
		require.NoError(t, in.DB.Pool.QueryRow(t.Context(), `SELECT string_agg(key || '=' || CASE WHEN value ~ '^\d{4}-\d\d-\d\dT'
				THEN round(extract(epoch FROM value::timestamptz - now()) / 3600)::text ELSE value END, E'\n')
			FROM coppice.jobs j, json_each_text(to_json(j))
			WHERE id = $1 AND key NOT IN ('id', 'root_id', 'claim_seq', 'age_from')`, int64(out[0].ID)).Scan(&row))
		return row
	}
	unchanged, many := stored(func(*tree.Spec) {}), sampleNodes(400, false)
	for field := range reflect.TypeFor[tree.Spec]().Fields() {
		// The first three describe the plan, and the last the insert.
		if !field.IsExported() || slices.Contains([]string{"Parent", "Root", "Depth", "OnDuplicate"}, field.Name) {
			continue
		}
		require.Contains(t, samples, field.Type, "add a sample for %s", field.Name)
		set := func(s *tree.Spec) {
			reflect.ValueOf(s).Elem().FieldByName(field.Name).Set(reflect.ValueOf(samples[field.Type]))
		}
		want := stored(set, tree.New(storetest.Item{}).Add())
		assert.NotEqual(t, want, unchanged, "%s has no column in jobColumns", field.Name)
		assert.Equal(t, want, stored(set), "isPlain overlooks %s", field.Name)
		assert.Equal(t, want, stored(set, many...), "COPY stores %s differently", field.Name)

		if slices.Contains([]string{"Children", "Finalizes", "SealBy", "ChildKey"}, field.Name) { // a replaced job keeps its place
			continue
		}
		replace := func(s *tree.Spec) {
			set(s)
			s.DedupKey, s.OnDuplicate = "held", tree.Replace
		}
		want = stored(replace)
		in.MustInsert(tree.New(storetest.Item{}, tree.Dedup("held")))
		assert.Equal(t, want, stored(replace), "a replacement loses %s", field.Name)
	}
}

// Every move to the dead letters, to the history and back copies jobsql.JobColumns.
func TestEveryInsertedColumnMovesWithItsJob(t *testing.T) {
	t.Parallel()
	moved := append(captures(`(\w+)`, jobsql.JobColumns), "state", "dedup_key") // each move sets these two itself
	// The period of a key matters only while the job has the key, so it stays behind.
	assert.Subset(t, append([]string{"dedup_ms"}, moved...), enqueue.ColumnNames(), "add the column to jobsql.JobColumns")
	in := storetest.NewInserter(t)
	for _, table := range []string{"jobs", "dead_jobs", "history", "dismissed_jobs"} {
		in.Exec(`SELECT ` + strings.Join(moved, ", ") + ` FROM coppice.` + table)
	}
}

func TestSQLFunctionsWriteEveryColumn(t *testing.T) {
	t.Parallel()
	in := storetest.NewInserter(t)
	source := func(names string) (text string) {
		require.NoError(t, in.DB.Pool.QueryRow(t.Context(), `SELECT string_agg(prosrc, '') FROM pg_proc
			WHERE pronamespace = 'coppice'::regnamespace AND proname LIKE $1`, names).Scan(&text))
		return text
	}
	inherited := []string{"parent_round", "held", "hold_below"} // SQL adds no children to existing jobs
	inserted := captures(`(\w+)`, captures(`INSERT INTO jobs \(([^)]*)`, source("_insert_rows"))[0])
	assert.ElementsMatch(t, enqueue.ColumnNames(), slices.Concat(inserted, inherited), "the columns of _insert_rows")

	read := append(captures(`\bjob\.(\w+) :=`, source("%")), "state", "sealed") // _insert_rows derives these two
	assert.Subset(t, read, inserted, "_read_job must set the column")

	assigned := func(text string) []string {
		return captures(`(?:SET|,)\s+(\w+) = `, captures(`(?s)jobs j (SET.*?)WHERE j\.id`, text)[0])
	}
	assert.ElementsMatch(t, assigned(enqueue.ReplaceSQL()), assigned(source("_replace")), "the columns of _replace")
}

// captures returns the first group of each match.
func captures(pattern, text string) []string {
	return pgdb.Column(regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1), func(match []string) string { return match[1] })
}
