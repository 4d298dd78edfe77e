package ops_test

import (
	"encoding/json"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
)

// FuzzFilter checks that no value is dropped: a filter with one is rejected, or narrower than none.
func FuzzFilter(f *testing.F) {
	for _, seed := range []string{"mail", "", "Fatal", "1,2", "#1", " ", "\x00", "{}", "now", "0001-01-01", "0"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		now := time.Unix(1e9, 0)
		for _, field := range ops.DeadFields() {
			got, err := ops.ParseDeadFilter(ops.Values{field.Name: {text}}, now)
			require.True(t, err != nil || !got.IsZero() || field.Type == "bool" || field.Name == "min-attempts", field.Name)
		}
		for _, field := range ops.JobFields() {
			got, err := ops.ParseJobFilter(ops.Values{field.Name: {text}}, now)
			require.True(t, err != nil || !control.IsZeroFilter(got) || field.Type == "bool", field.Name)
		}
		actions, err := ops.Actions([]string{text})
		require.True(t, err != nil || len(actions) > 0)
	})
}

func TestFilterBoundsAllHold(t *testing.T) {
	t.Parallel()
	now := time.Date(2026, 12, 26, 9, 0, 0, 0, time.UTC)
	values := ops.Values{"since": {"2026-12-26", "10h"}, "until": {"now", "2027-01-01"}, "args": {"1"}}
	f, err := ops.ParseDeadFilter(values, now)
	require.NoError(t, err)
	require.Equal(t, deadletter.DeadFilter{FailedAfter: now.Add(-9 * time.Hour), FailedBefore: now, AllArgs: []json.RawMessage{[]byte("1")}}, f)
	f, err = ops.ParseDeadFilter(values, now.Add(2*time.Hour))
	require.NoError(t, err)
	require.Equal(t, now.Add(-8*time.Hour), f.FailedAfter, "which bound is tighter depends on the clock")
	_, err = ops.ParseDeadFilter(ops.Values{"color": {"red"}}, now)
	require.EqualError(t, err, "color: unknown field")
}

func TestActionNamesAreResolved(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"run_now": "run_now", "RUN-NOW": "run_now", "job run-now": "run_now", "retry": "restore", "dlq retry": "restore",
		"dlq keep": "keep", "hold,edit": "hold edit", "queue pause": "queue_pause", "pause": "queue_pause bulk_pause schedule_pause",
		"bulk cancel": "bulk_cancel", "": "", "restored": "",
	} {
		got, err := ops.Actions([]string{text})
		require.Equal(t, want, strings.Join(got, " "), text)
		require.Equal(t, want == "", err != nil, text)
	}
}

func TestEveryConditionOfTheLibraryHasAField(t *testing.T) {
	t.Parallel()
	// These take one value, and each has a list beside it.
	require.ElementsMatch(t, []string{"Queue", "Kind", "Reason", "RootID", "ParentID", "Fingerprint", "Text", "Args"},
		neverSet(ops.DeadFields(), ops.ParseDeadFilter), "add a row to deadFields")
	require.Empty(t, neverSet(ops.JobFields(), ops.ParseJobFilter), "add a row to jobFields")
}

// neverSet returns the exported fields of a filter that none of the given fields sets.
func neverSet[F any](fields []ops.Field, parse func(ops.Values, time.Time) (F, error)) (names []string) {
	var parsed []reflect.Value
	for _, field := range fields {
		for _, text := range []string{"1", "1h", "3fa9c2d1", "fatal", "blocking", "ready", "args.site=7"} {
			if f, err := parse(ops.Values{field.Name: {text}}, time.Now()); err == nil {
				parsed = append(parsed, reflect.ValueOf(f))
			}
		}
	}
	for f := range reflect.TypeFor[F]().Fields() {
		if f.IsExported() && !slices.ContainsFunc(parsed, func(v reflect.Value) bool { return !v.FieldByIndex(f.Index).IsZero() }) {
			names = append(names, f.Name)
		}
	}
	return names
}
