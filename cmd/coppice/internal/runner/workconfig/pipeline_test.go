package workconfig

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/params"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/internal/treedoc"
	"github.com/coppicehq/coppice/tree"
)

// parsePipeline is [ReadPipeline] for a text.
func parsePipeline(text string) (*Pipeline, error) {
	l := newPipelineLoader("p.yaml", nil)
	return l.Pipeline, l.parse(text, false)
}

func writePipeline(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "p.yaml")
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

const fullPipeline = `steps:
  a: {script: ./list "$id", each: [x], queue: gpu, priority: -2, limit: api, max_running: 4, tolerate: 2, tolerate_ratio: 5%}
  b: {after: a, wait_for: {timeout: 10m, skip_on_timeout: true}}
on_failure: {command: [./notify, "{day}"], dir: missing, pass_env: UNSET}
kinds: {hook: {webhook: {url: {env: URL}, secret: {file: missing}}}}
schedule: {cron: 30 2 * * *, zone: Europe/Berlin, start: 2026-03-01, missed: all, pace: 30/min}
params: {id: 007, version: 1.10, country: no, since: {default: 2026-03-10}, note: "", day: {date: -1d}}
deadline: 6h
name: sales
`

func TestAPipelineIsReadWithoutItsProgramsAndSecrets(t *testing.T) {
	t.Parallel()
	path := writePipeline(t, fullPipeline)
	_, err := LoadPipeline(path, func(string) string { return "" })
	require.ErrorContains(t, err, "URL is not set")
	p, err := ReadPipeline(path)
	require.NoError(t, err)

	values, err := params.Resolve(p.Params, nil, time.Date(2026, 3, 1, 0, 0, 0, 0, time.UTC))
	require.NoError(t, err)
	assert.Equal(t, map[string]string{"id": "007", "version": "1.10", "country": "no", "since": "2026-03-10", "note": "", "day": "2026-02-28"}, values)
	p.Schedule.Start = p.Schedule.Start.UTC()
	assert.Equal(t, &Schedule{
		Cron: "30 2 * * *", Zone: "Europe/Berlin", Start: time.Date(2026, 2, 28, 23, 0, 0, 0, time.UTC),
		Missed: "all", Pace: 0.5, ContinueOnFailure: true,
	}, p.Schedule)
	a, b := p.StepOf("sales:a"), p.Step("b")
	assert.Equal(t, treedoc.Job{
		Kind: "sales:a", Key: new("a"), MaxAttempts: new(1), Queue: new("gpu"), Priority: -2, Limit: new("api"), Tolerate: 2, TolerateRatio: 0.05,
	}, a.Job)
	assert.Equal(t, 4, a.MaxRunning)
	assert.True(t, b.Job.WaitFor.SkipOnTimeout)
	assert.Equal(t, []bool{false, true}, []bool{p.IsLast(a), p.IsLast(b)})
	assert.Equal(t, "sales:on_failure", p.OnFailure.Job.Kind)
	assert.Equal(t, 6*time.Hour, p.Deadline)
}

func TestMistakesInAPipelineHaveTheirLine(t *testing.T) {
	t.Parallel()
	const step = "name: n\nparams: {day: x}\nsteps:\n  day: {script: x}\n  PATH: {script: x}\n  a-b: {script: x}\n  a.b: {script: x}\n  s: "
	const top, schedule = "steps: {a: {script: x}}\n", "steps: {a: {script: x}}\nname: n\nschedule:\n  cron: '@daily'\n  "
	cases := [][2]string{
		{top + "name: a:b", "name: expected 1 to 64"},
		{top + "name: run", "is reserved"},
		{top + "name: pipeline", "is reserved"},
		{top + "deadline: 0", "deadline: 0s is outside"},
		{top + "params: {a: }", "params.a: has no value"},
		{top + "params: {a: required}", "{required: true}"},
		{top + "params: {a: [x]}", "expected a single value"},
		{top + "params: {a: {required: true, default: x}}", "exactly one of"},
		{top + "params: {a: {required: false}}", "exactly one of"},
		{top + "params: {a: {date: yesterday}}", "params.a"},
		{top + "params: {a-b: x}", "letters, digits and underscores"},
		{top + "schedule: '@daily'", `needs "name"`},
		{top + "name: n\nschedule: {zone: UTC}", `needs "cron"`},
		{top + "name: n\nschedule:\n  zone: UTC\n  cron: 61 * * * *", "schedule.cron"},
		{top + "name: n\nparams: {shop: {required: true}}\nschedule: '@daily'", "shop"},
		{top + "on_failure: {script: x, queue: ''}", "on_failure.queue"},
		{schedule + "zone: Berlin", "schedule.zone"},
		{schedule + "start: now", "depends on when"},
		{schedule + "overlap: never", "schedule.overlap"},
		{step + "{script: x, command: [x]}", `cannot be used with "command"`},
		{step + "{script: ' '}", "is empty"},
		{step + "{script: [a, b]}", "script: |"},
		{step + "{script: '#!/usr/bin/env python3'}", "ignores the #! line"},
		{step + "{script: echo $day, after: day}", "rename the step"},
		{step + "{script: echo $PATH, after: PATH}", "rename the step"},
		{step + "{script: echo $a_b, after: [a-b, a.b]}", "rename one of these steps"},
		{step + "{script: echo $a_b}", `not in this step's "after"`},
		{step + "{script: x, env: {day: y}}", "already set by the param"},
		{step + "{script: x, dir: '{day}'}", "cannot have a placeholder"},
		{step + "{script: x, each: '{date}.csv'}", "{date} is not a param"},
		{step + "{script: x, tolerate: 1}", `has no "each"`},
		{step + "{script: x, each: [a], tolerate: 5%}", "tolerate_ratio"},
		{step + "{script: x, limit: ''}", "steps.s.limit"},
		{step + "{command: [x, '{dya}']}", "{dya} is not a param; the file has {day}"},
		{step + "{command: [x, '{ day }']}", "did you mean {day}?"},
		{step + "{command: [x, '{{ day }}']}", "did you mean {day}?"},
		{step + "{command: ['./{day}']}", "the program's name"},
		{step + "{command: [sh, -c, 'echo {day}'], each: [a]}", "would run its value as code"},
		{step + "{script: x, finalizer: [sh, -c, 'echo {day}']}", "would run its value as code"},
		{step + "{wait_for: x, queue: q}", "runs nothing"},
		{step + "{wait_for: {skip_on_timeout: true}}", "timeout"},
	}
	for name := range strings.FieldsSeq("PATH LD_PRELOAD BASH_ENV IFS COPPICE_KEY PYTHONPATH NODE_OPTIONS https_proxy PS4 UID _") {
		cases = append(cases, [2]string{top + "params: {" + name + ": x}", "choose another name"})
	}
	for _, c := range cases {
		_, err := parsePipeline(c[0])
		assert.ErrorContains(t, err, c[1], c[0])
		assert.ErrorContains(t, err, fmt.Sprintf("line %d: ", 1+strings.Count(c[0], "\n")), c[0])
	}
	_, err := parsePipeline(top + "name: n\nparams: {DAY: x, env: x, id: {required: true}}\nschedule: {cron: '@manual', zone: Asia/Tokyo}")
	assert.NoError(t, err)
}

func TestPipelinesAreToldFromOtherFiles(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]bool{
		fullPipeline: true, `{"steps": {}}`: true, "name: a\r\nsteps: [": true, "\ufeffsteps:": true,
		"kinds:\n  steps: {command: [x]}": false, `{"kind": "a", "args": {"steps": 1}}`: false, "- steps: 1": false, "": false,
		"{kind: a, args: {\nsteps: 1}}": false,
	} {
		assert.Equal(t, want, IsPipeline(writePipeline(t, text)), text)
	}
}

// largePipeline returns a chain of steps, of which the last depends on the first half.
func largePipeline(steps int) string {
	var text, half strings.Builder
	text.WriteString("steps:\n  s0: {command: [sh]}\n")
	for i := 1; i < steps-1; i++ {
		fmt.Fprintf(&text, "  s%d: {command: [sh, a-rather-long-argument], after: [s%d]}\n", i, i-1)
	}
	for i := range steps / 2 {
		fmt.Fprintf(&half, "s%d, ", i)
	}
	return text.String() + "  last: {script: echo $s1, after: [" + half.String() + "]}\n"
}

func TestTheLargestPipelineLoadsInLinearMemory(t *testing.T) { // not parallel, since it counts the allocations of the process
	testspeed.Slow(t)
	allocated := func(steps int) uint64 {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		p, err := ReadPipeline(writePipeline(t, largePipeline(steps)))
		runtime.ReadMemStats(&after)
		require.NoError(t, err)
		require.Len(t, p.Step("last").Job.After, steps/2)
		return after.TotalAlloc - before.TotalAlloc
	}
	assert.Less(t, allocated(MaxSteps), 15*allocated(MaxSteps/10))

	_, err := parsePipeline(largePipeline(MaxSteps + 1))
	assert.ErrorContains(t, err, "line 20002: steps.last: a file can have at most 20000 steps")
	_, err = parsePipeline("a: &a [" + strings.Repeat("x,", tree.MaxAfter) + "]\nb: [" + strings.Repeat("*a ,", 2000) + "]\n" +
		strings.Repeat("#", smallFileBytes))
	assert.ErrorContains(t, err, "aliases repeat too much")

	var dense strings.Builder
	dense.WriteString("steps:\n  a: &a {command: [sh], after: [" + strings.Repeat("x,", tree.MaxAfter) + "]}\n")
	for i := range maxDependencies / tree.MaxAfter {
		fmt.Fprintf(&dense, "  s%d: *a\n", i)
	}
	_, err = parsePipeline(dense.String())
	assert.ErrorContains(t, err, "more than 2000000 dependencies in all")
}

// Release 0.3.0 runs this file. Its aliases would have billions of values if merges did not override each other.
func TestStepsMayMergeEarlierStepsRepeatedly(t *testing.T) {
	var text strings.Builder
	text.WriteString("steps:\n  s0: &s0 {command: [sh]}\n  s1: &s1 {timeout: 1m, <<: *s0}\n")
	for i := 2; i < 50; i++ {
		fmt.Fprintf(&text, "  s%d: &s%[1]d {<<: [*s%d, *s%d]}\n", i, i-1, i-2)
	}
	p, err := parsePipeline(text.String())
	require.NoError(t, err)
	assert.Equal(t, []string{"sh"}, p.Step("s49").Args)
}

func FuzzPipeline(f *testing.F) {
	f.Add("steps:\n  a: &a {command: [sh], each: {file: x, lines: true}}\n  b: {<<: *a, each: a}\n  c: {wait_for: ok, after: [b]}")
	f.Add("steps: {a: {command: [./x], after: b}, b: {command: [sh], each: a}}\non_failure: {command: []}")
	f.Add("steps: {a: {command: [sh], after: nothing}}")
	f.Add("params: {p: x}\nsteps: {a: {command: [awk, '\"{p}\"', '{}'], each: '{p}'}, b: {script: $a, after: a}}\nkinds: {k: {script: $p}}")
	f.Add(fullPipeline)
	f.Fuzz(func(t *testing.T, text string) {
		p, err := parsePipeline(text)
		if err != nil {
			require.Regexp(t, `^line \d|^the file is empty`, err.Error())
			return
		}
		values := Values{Params: map[string]string{}, Row: []byte(`{"line": "a b"}`)}
		for _, param := range p.Params {
			values.Params[param.Name] = "c d"
		}
		_ = p.CheckValues(values.Params) // it must not panic
		for _, s := range p.Steps {
			require.Equal(t, s.Job.WaitFor == nil, len(s.Args) > 0)
			for _, name := range s.Job.After {
				require.False(t, p.IsLast(p.Step(name)))
			}
			if args, err := s.Fill(values); err == nil && s.Kind.template.script != "" {
				require.Equal(t, s.Args, args[:len(args)-1], "values never change a script")
			} else if err == nil {
				require.Len(t, args, len(s.Args))
			}
		}
	})
}
