package deadletter

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/coppicehq/coppice/internal/store/base/payload"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/standing"
)

func TestWhichLaterRunsMayOutdateADeadLetter(t *testing.T) {
	t.Parallel()
	run := func(day, region string) runInput {
		args := standing.ArgsOf(payload.Cipher{}, "p", fmt.Appendf(nil, `{"day": %q, "region": %q}`, day, region))
		return runInput{kind: "p", args: args, hasParams: true, record: runRecord{value: day, usual: region == "eu"}}
	}
	unreadable := func(kind string, in runInput) runInput {
		return runInput{kind: kind, hasParams: true, record: in.record}
	}
	own := run("1", "us")
	const sure, unsure, none = `has completed$`, `check whether it had the same params`, `^$`
	for name, test := range map[string]struct {
		own, other runInput
		after      time.Duration
		want       string
	}{
		"the same params":             {own, own, time.Hour, sure},
		"an earlier run":              {own, own, -time.Hour, none},
		"another day":                 {own, run("2", "us"), time.Hour, none},
		"another region":              {own, run("1", "asia"), time.Hour, none},
		"encrypted":                   {own, unreadable("p", own), time.Hour, unsure},
		"encrypted, for another day":  {own, unreadable("p", run("2", "us")), time.Hour, none},
		"encrypted, like a tick":      {own, unreadable("p", run("1", "eu")), time.Hour, none},
		"expired":                     {own, unreadable("", own), time.Hour, unsure},
		"expired, without params":     {runInput{kind: "k"}, runInput{}, time.Hour, sure},
		"both expired, on other days": {unreadable("", own), unreadable("", run("2", "us")), time.Hour, none},
	} {
		tick := time.Date(2026, 3, 2, 0, 0, 0, 0, time.UTC)
		e := evidence{
			jobs:      []*examinedJob{{root: 1, schedule: "s", tick: &tick}},
			completed: map[string][]completedRun{"s": {{root: 2, tick: tick.Add(test.after)}}},
			inputs:    map[int64]runInput{1: test.own, 2: test.other},
		}
		assert.Regexp(t, test.want, strings.Join(pgdb.Column(e.laterRuns(), func(p proposal) string { return p.reason }), "\n"), name)
		e.jobs[0].superseded = true
		assert.Empty(t, e.laterRuns(), name)
	}
}
