package standing_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	"github.com/coppicehq/coppice/internal/store/base/payload"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/internal/store/periods/standing"
	"github.com/coppicehq/coppice/internal/util/cron"
)

// scheduleWith returns a schedule on March 10 with some of the params day, due, mode and file.
func scheduleWith(t *testing.T, expression, names string) standing.Schedule {
	t.Helper()
	ticks, err := cron.Parse(expression, "")
	require.NoError(t, err)
	s := standing.Schedule{Cron: ticks, Now: time.Date(2026, 3, 10, 12, 0, 0, 0, time.UTC)}
	for _, p := range []scheduletype.Param{{Name: "day", Date: "0d"}, {Name: "due", Date: "7d"}, {Name: "mode", Default: new("quick")}, {Name: "file"}} {
		if strings.Contains(names, p.Name) {
			s.Params = append(s.Params, p)
		}
	}
	return s
}

func givenParams(text string) map[string]string {
	given := map[string]string{}
	for pair := range strings.FieldsSeq(text) {
		name, value, _ := strings.Cut(pair, "=")
		given[name] = value
	}
	return given
}

func TestWhichWorkATriggerOrInsertDoes(t *testing.T) {
	t.Parallel()
	const trigger, insert = standing.Triggered, standing.Inserted
	for _, c := range []struct{ cron, params, cause, given, records, want string }{
		{"@daily", "day mode", trigger, "day=2026-03-02", "stalled", "tick 0"},
		{"@daily", "day mode", insert, "mode=quick", "", "tick 0"},
		{"@daily", "day mode", trigger, "mode=full", "skipped", "no tick, maybe"},
		{"@daily", "day due", trigger, "day=2026-03-02", "", "tick 0"},
		{"@daily", "day due", trigger, "day=2026-03-02 due=2026-03-10", "", "no tick, maybe"},
		{"@daily", "day due", trigger, "day=2026-03-02 due=2026-03-09", "", "tick 0"},
		{"@yearly", "day", insert, "day=2026-03-02", "", "tick 0"},
		{"@hourly", "day", trigger, "", "", "no tick, maybe"},
		{"@hourly", "day", trigger, "", "stalled", "no tick, maybe"},
		{"@hourly", "day", insert, "", "completed cancelled", "no tick, maybe"},
		{"@hourly", "day", trigger, "", "stalled skipped", "tick 1"},
		{"@daily", "day", trigger, "", "completed stalled", "no tick, maybe"}, // it was hourly then
		{"@manual", "day", trigger, "", "stalled", "tick 0"},
		{"@manual", "day", insert, "", "stalled", "tick 0, maybe"},
		{"@manual", "day file", insert, "file=a", "", "no tick"},
	} {
		var records []period.Record
		for i, state := range strings.Fields(c.records) {
			records = append(records, period.Record{State: period.State(state), Missing: state != "completed"})
			records[i].Position = i
		}
		s := scheduleWith(t, c.cron, c.params)
		run := s.Classify(s.Request(c.cause, givenParams(c.given)), records)
		got := fmt.Sprint("tick ", run.Position)
		if run.Kind == "" {
			got = "no tick"
		}
		if run.MaybeSame {
			got += ", maybe"
		}
		assert.Equal(t, c.want, got, "%+v", c)
		assert.NotEmpty(t, run.Value, "%+v", c)
	}
}

func TestWhichRunsOfAFileAreTheSameWork(t *testing.T) {
	t.Parallel()
	day := period.Named(period.ByDate, "2026-03-10")
	starts := map[string]standing.Start{
		"insert": {Cause: standing.Inserted}, "trigger": {Cause: standing.Triggered}, "01:00": {Tick: "01:00"}, "02:00": {Tick: "02:00"},
		"recorded": {Record: period.Run{Root: 1, Period: day}}, "upload": {Record: period.Run{Root: 2, Period: day, MaybeSame: true}},
	}
	for _, c := range []struct {
		cron, params, a, b string
		want               bool
	}{
		{"@manual", "", "insert", "insert", false},
		{"@manual", "", "trigger", "trigger", true},
		{"@manual", "mode", "insert mode=quick", "insert mode=quick", false},
		{"@manual", "day", "insert day=2026-03-02", "trigger day=2026-03-02", false},
		{"@manual", "file", "insert file=a", "insert file=a removed=1", true},
		{"@manual", "file", "insert file=a", "insert file=b", false},
		{"@daily", "", "01:00", "trigger", false},
		{"@daily", "", "01:00", "01:00", true},
		{"@daily", "day", "01:00", "insert", true},
		{"@hourly", "day", "01:00", "trigger", false},
		{"@hourly", "day", "01:00", "02:00", false},
		{"@hourly", "day", "recorded", "recorded", true}, // the records outlast a change of the schedule
		{"@daily", "day", "upload", "recorded", false},
	} {
		parse := func(text string) standing.Start {
			name, given, _ := strings.Cut(text, " ")
			start := starts[name]
			start.Params = givenParams(given)
			return start
		}
		s := scheduleWith(t, c.cron, c.params)
		assert.Equal(t, c.want, s.SameWork(parse(c.a), parse(c.b)), "%+v", c)
		assert.Equal(t, c.want, s.SameWork(parse(c.b), parse(c.a)), "%+v", c)
	}
}

func TestArgsAreComparedByTheirValues(t *testing.T) {
	t.Parallel()
	var noKeys payload.Cipher
	of := func(text string) standing.Args { return standing.ArgsOf(noKeys, "k", []byte(text), "day") }
	assert.Equal(t, of(`{"a": 1, "b": 2, "day": 1}`), of(`{"b":2,"a":1}`))
	assert.NotEqual(t, of(`{"id": 9007199254740992}`), of(`{"id": 9007199254740993}`))
	assert.False(t, of("").Readable)
}
