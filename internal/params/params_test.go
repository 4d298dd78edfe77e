package params_test

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	"github.com/coppicehq/coppice/internal/params"
)

func TestDatesCountInTheCalendarOfTheZone(t *testing.T) {
	t.Parallel()
	for _, c := range [][3]string{
		{"2026-03-30T00:30:00+02:00", "-1d", "2026-03-29"},
		{"2026-03-30T23:30:00-08:00", "0d", "2026-03-30"},
		{"2026-12-25T12:00:00Z", "+1w", "2027-01-01"},
		{"2028-03-31T12:00:00Z", "-1mo", "2028-02-29"},
		{"2026-01-31T12:00:00Z", "-14mo", "2024-11-30"},
	} {
		at, err := time.Parse(time.RFC3339, c[0])
		require.NoError(t, err)
		values, err := params.Resolve([]scheduletype.Param{{Name: "day", Date: c[1]}}, nil, at)
		require.NoError(t, err)
		assert.Equal(t, c[2], values["day"], c)
	}
}

func TestFaultyDeclarationsAreRefused(t *testing.T) {
	t.Parallel()
	for want, declared := range map[string][]scheduletype.Param{
		"expected a name": {{Name: "a-b"}},
		"reserved":        {{Name: "COPPICE_JOB_ID"}},
		"twice":           {{Name: "a"}, {Name: "a"}},
		"both":            {{Name: "a", Default: new(""), Date: "0d"}},
		"-1mo":            {{Name: "a", Date: "-1m"}},
		"NUL":             {{Name: "a", Default: new("\x00")}},
		"at most 64":      make([]scheduletype.Param, params.MaxParams+1),
	} {
		assert.ErrorContains(t, params.Check(declared), want)
	}
}

func TestFaultyValuesAreRefused(t *testing.T) {
	t.Parallel()
	declared := []scheduletype.Param{{Name: "day", Date: "-1d"}, {Name: "region"}}
	for flags, want := range map[string]string{
		"":                                    `"region" is required`,
		"regoin=eu":                           `did you mean "region"?`,
		"x=1":                                 "one of day, region",
		"region":                              "NAME=VALUE",
		"region=a region=b":                   "twice",
		"region= day=2026-02-30":              "a date that exists",
		"region=\xff":                         "UTF-8",
		"region=" + strings.Repeat("x", 4097): "at most 4096",
	} {
		given, err := params.ParseFlags(strings.Fields(flags))
		if err == nil {
			_, err = params.Resolve(declared, given, time.Time{})
		}
		assert.ErrorContains(t, err, want)
	}
}

func TestLabelsShowTheNameAndReadableParams(t *testing.T) {
	t.Parallel()
	assert.Equal(t, `sales a="x y" b="\x1b" c=eu`, params.Label("pipeline:sales", []byte(`{"c":"eu","a":"x y","b":"\u001b"}`)))
	assert.Equal(t, "sales", params.Label("pipeline:sales", []byte(`"(hidden)"`)))
	assert.Empty(t, params.Label("sales", []byte(`{"c":"eu"}`)))
}

func FuzzAcceptedValuesSurviveTheArgs(f *testing.F) {
	f.Add("-1d", `note=a "b", c=$d`)
	f.Fuzz(func(t *testing.T, offset, flag string) {
		given, _ := params.ParseFlags([]string{flag})
		values, err := params.Resolve([]scheduletype.Param{{Name: "day", Date: offset}, {Name: "note"}}, given, time.Unix(0, 0))
		if err != nil {
			return
		}
		args, err := json.Marshal(values)
		require.NoError(t, err)
		assert.Equal(t, values, params.FromArgs(args))
		assert.Equal(t, flag, "note="+values["note"])
	})
}
