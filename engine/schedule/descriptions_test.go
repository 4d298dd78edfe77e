package schedule_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

func TestDescriptions(t *testing.T) { //nolint:tparallel // the scenarios share one database
	testspeed.Slow(t)
	t.Parallel()
	described := func(text string) schedule.Definition {
		return schedule.Definition{
			Document:    []byte(`{"kind": "note", "children": [{"kind": "note", "key": "load"}]}`),
			Params:      []schedule.Param{{Name: "day", Date: "0d", Description: text}},
			Description: text, StepDescriptions: map[string]string{"load": text},
		}
	}
	requireText := func(f *fixture, want string) {
		f.t.Helper()
		s := f.get()
		require.Equal(f.t, []string{want, want, want}, []string{s.Description, s.Params[0].Description, s.StepDescriptions["load"]})
	}
	scenarios(t, map[string]func(*fixture){
		"a deployment that edits them keeps the due tick, and no job has them": func(f *fixture) {
			old := f.process("shop", f.daily(described("")))
			f.runDue(old)
			f.travel(f.on(1))
			require.Equal(f.t, 1, f.runDue(f.process("shop", f.daily(described("Sales\r\nby day\n")))))
			f.runDue(old)
			requireText(f, "Sales\nby day")
			require.Empty(f.t, column[int](f, `SELECT 1 FROM coppice.jobs j WHERE j::text LIKE '%Sales%'
				UNION SELECT 1 FROM coppice.schedules WHERE job::text || params::text LIKE '%Sales%'`))
		},
		"they outlast other edits, but not their steps": func(f *fixture) {
			f.create(described("Sales"))
			f.redefineWith(func(*schedule.Definition) {})
			require.Equal(f.t, []string{"schedule_create"}, f.audited())
			f.redefineWith(func(def *schedule.Definition) { def.Overlap = schedule.OverlapAllow })
			requireText(f, "Sales")
			found, _, err := f.List(f.t.Context(), schedule.ListOptions{Search: "sales"})
			require.NoError(f.t, err)
			require.Len(f.t, found, 1)
			require.Nil(f.t, found[0].StepDescriptions)
			f.redefineWith(func(def *schedule.Definition) { def.Job = tree.New(note{}) })
			require.Empty(f.t, f.get().StepDescriptions)
		},
		"invalid ones are refused": func(f *fixture) {
			for want, def := range map[string]schedule.Definition{
				"at most 16384":                {Description: strings.Repeat("x", 16385)},
				"not valid UTF-8":              {Description: "\xff"},
				`param "p": it contains a NUL`: {Params: []schedule.Param{{Name: "p", Date: "0d", Description: "\x00"}}},
				`step "other": no child`:       {StepDescriptions: map[string]string{"other": "x"}},
			} {
				_, err := f.Create(f.t.Context(), f.daily(def), ann())
				require.ErrorIs(f.t, err, schedule.ErrInvalid)
				require.ErrorContains(f.t, err, want)
			}
		},
	})
}
