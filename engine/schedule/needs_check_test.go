package schedule_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/tree"
)

func TestNeedsThatCannotBeMetAreRefused(t *testing.T) { //nolint:tparallel // the cases share one database
	t.Parallel()
	define := func(name string, needs ...tree.Need) schedule.Definition {
		return schedule.Definition{
			Name: name, Cron: "@daily", Params: []schedule.Param{{Name: "day", Date: "-1d"}},
			Job: tree.New(note{}).Add(tree.New(note{}, tree.Key("load"), tree.Needs(needs...)), tree.New(note{}), tree.New(note{})),
		}
	}
	a := define("a", tree.Need{Schedule: "b", Step: "load"})
	b := define("b", tree.Need{Schedule: "c"})
	valid := define("c", tree.Need{Schedule: "a", To: "-1d"}, tree.Need{Previous: true}, tree.Need{Schedule: "elsewhere"})
	invalid := map[string]tree.Need{
		"form a cycle":        {Schedule: "a"},
		"a cycle":             {Schedule: "a", To: "-1h"},
		`did you mean "load"`: {Schedule: "a", Step: "loads"},
		"give each a key":     {Schedule: "a", Step: "note"},
	}
	scenarios(t, map[string]func(*fixture){
		"declared together": func(f *fixture) {
			f.process("program", a, b, valid)
			for want, need := range invalid {
				_, err := schedule.New(f.client, schedule.Config{Schedules: []schedule.Definition{a, b, define("c", need)}})
				require.ErrorIs(f.t, err, schedule.ErrInvalid)
				require.ErrorContains(f.t, err, want)
			}
		},
		"at run time": func(f *fixture) {
			create := func(def schedule.Definition) error {
				_, err := f.Create(f.t.Context(), def, ann())
				return err
			}
			require.NoError(f.t, create(a))
			require.NoError(f.t, create(b))
			for want, need := range invalid {
				require.ErrorContains(f.t, create(define("c", need)), want)
			}
			require.NoError(f.t, create(valid))
			_, err := f.Update(f.t.Context(), "c", func(def *schedule.Definition) error {
				def.Job = a.Job
				return nil
			}, ann())
			require.ErrorContains(f.t, err, "cycle")
		},
	})
}
