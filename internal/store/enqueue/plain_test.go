package enqueue_test

import (
	"reflect"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/tree"
)

// Each field of a spec is set in turn, by reflection. The job must be stored the same alone as next to a job that needs the
// full statement.
func TestShortInsertKeepsEveryOption(t *testing.T) {
	t.Parallel()
	in := storetest.NewInserter(t)
	in.Exec(`CREATE FUNCTION spans() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
			NEW.deadline_at := 'epoch'::timestamptz + (NEW.deadline_at - NEW.created_at);
			NEW.seal_by := 'epoch'::timestamptz + (NEW.seal_by - NEW.created_at);
			RETURN NEW;
		END $$;
		CREATE TRIGGER spans BEFORE INSERT ON coppice.jobs FOR EACH ROW EXECUTE FUNCTION spans()`)
	samples := map[reflect.Type]any{}
	for _, v := range []any{
		3, 0.5, true, "word", time.Hour, new(time.Hour), time.Date(2300, 6, 1, 0, 0, 0, 0, time.UTC), new(tree.Backoff{}.WithDefaults()),
		[]string{"tag"},
		map[string]string{"key": "value"},
		storetest.PlanOf(t, tree.New(storetest.Raw("7"))).Specs[0].Args, tree.Skip, tree.Proceed, tree.LostDeadLetter,
	} {
		samples[reflect.TypeOf(v)] = v
	}
	for field := range reflect.TypeFor[tree.Spec]().Fields() {
		if !field.IsExported() || field.Name == "Parent" || field.Name == "Root" {
			continue
		}
		require.Contains(t, samples, field.Type, "add a sample for %s", field.Name)
		stored := func(plan *tree.Plan) string {
			defer in.Exec(`DELETE FROM coppice.jobs`)
			reflect.ValueOf(&plan.Specs[0]).Elem().FieldByName(field.Name).Set(reflect.ValueOf(samples[field.Type]))
			_, err := in.Insert(t.Context(), plan)
			require.NoError(t, err, field.Name)
			return in.Rows()[0]
		}
		require.Equal(t, stored(storetest.PlanOf(t, tree.New(storetest.Item{}), tree.New(storetest.Item{}).Add(
			tree.New(storetest.Item{})))), stored(storetest.PlanOf(t, tree.New(storetest.Item{}))), field.Name)
	}
}

func TestShortInsertReturnsIDsOnEveryPath(t *testing.T) {
	t.Parallel()
	in := storetest.NewInserter(t)
	plan := storetest.PlanOf(t, tree.New(storetest.Raw("1")), tree.New(storetest.Raw("2"), tree.Tags(`a "b"`), tree.Meta("k", "v")),
		tree.New(storetest.Raw("3"), tree.Priority(-1)))
	var last tree.ID
	for _, path := range in.Paths(pgx.QueryExecModeCacheStatement, pgx.QueryExecModeExec, pgx.QueryExecModeSimpleProtocol) {
		out, err := path.Insert(plan)
		require.NoError(t, err, path.Name)
		require.Len(t, out, len(plan.Specs))
		for i, spec := range plan.Specs {
			last++
			require.Equal(t, last, out[i].ID, "no id is wasted")
			row := in.MustJob(out[i].ID)
			require.JSONEq(t, string(spec.Args), string(row.Args), path.Name)
			require.ElementsMatch(t, spec.Tags, row.Tags, path.Name)
		}
	}
}
