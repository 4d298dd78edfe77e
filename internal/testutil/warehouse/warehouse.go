// Package warehouse provides the pipelines of a data warehouse for tests: generated, or read from a file of their shapes.
package warehouse

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// FileEnv may name a file that replaces the generated pipelines. Each of its lines is a [Pipeline] as JSON.
const FileEnv = "COPPICE_WAREHOUSE"

// FullSize is the number of pipelines in a large warehouse. Of these, 126 are daily.
const FullSize = 157

// Pipeline is the shape of one pipeline.
type Pipeline struct {
	Name    string          `json:"name"`
	Cron    string          `json:"cron"`
	Outside bool            `json:"outside"` // it is known only as a dependency, and has no Cron
	Steps   map[string]Step `json:"steps"`
}

// Step either does work, or stands for a step of another pipeline.
type Step struct {
	After         []string `json:"after"`
	NeedsPrevious bool     `json:"needs_previous"` // it builds on its own work of the period before
	WaitsFor      *Wait    `json:"waits_for"`      // nil: it does work
}

// Wait names a step of another pipeline.
type Wait struct {
	Pipeline string `json:"pipeline"`
	Step     string `json:"step"`
}

// Load returns the pipelines in the file of [FileEnv], or else n generated ones.
func Load(t testing.TB, n int) (all []Pipeline) {
	t.Helper()
	path := os.Getenv(FileEnv)
	if path == "" {
		return Generate(n)
	}
	text, err := os.ReadFile(path) //nolint:gosec // the path comes from the test's environment
	require.NoError(t, err)
	for line := range bytes.Lines(bytes.TrimSpace(text)) {
		var p Pipeline
		require.NoError(t, json.Unmarshal(line, &p))
		all = append(all, p)
	}
	return all
}

// Generate returns n pipelines, which are the same in every call. Four in five are daily. Most have a few steps, and the largest
// has 2.5 times n. About three in five wait for earlier pipelines, and many of those for the first.
func Generate(n int) []Pipeline {
	random := rand.New(rand.NewPCG(1, 2))
	all := make([]Pipeline, n)
	for i, rank := range random.Perm(n) {
		p := Pipeline{Name: fmt.Sprint("p", i+1), Cron: fmt.Sprintf("0 %d * * *", random.IntN(24)), Steps: map[string]Step{}}
		if i%5 == 4 {
			p.Cron = []string{"@hourly", "0 4 * * 1", "@monthly"}[random.IntN(3)]
		}
		waits := i > 0 && random.IntN(5) < 3
		for s := range max(5*n/(2*(rank+1))-2, 1) {
			step := Step{NeedsPrevious: random.IntN(9) == 0}
			for _, before := range random.Perm(s)[:min(random.IntN(3), s)] {
				step.After = append(step.After, fmt.Sprint("s", before+1))
			}
			if waits && (s == 0 || random.IntN(3) == 0) {
				name := fmt.Sprint("w", s+1)
				p.Steps[name] = Step{WaitsFor: &Wait{Pipeline: all[random.IntN(i)*random.IntN(2)].Name, Step: "s1"}}
				step.After = append(step.After, name)
			}
			p.Steps[fmt.Sprint("s", s+1)] = step
		}
		all[i] = p
	}
	return all
}

// Daily returns the pipelines that run once a day, which includes those that are outside.
func Daily(all []Pipeline) []Pipeline {
	daily := regexp.MustCompile(`^(@daily|\d+ \d+ \* \* \*)$`)
	return slices.DeleteFunc(slices.Clone(all), func(p Pipeline) bool { return !p.Outside && !daily.MatchString(p.Cron) })
}

// Work returns the steps that do work, each with those of them that it follows.
func (p Pipeline) Work() map[string][]string {
	isWait := func(name string) bool { return p.Steps[name].WaitsFor != nil }
	work := map[string][]string{}
	for name, step := range p.Steps {
		if !isWait(name) {
			work[name] = slices.DeleteFunc(slices.Clone(step.After), isWait)
		}
	}
	return work
}

// File returns a pipeline file with the given schedule, the param "day" and the steps of [Pipeline.Work]. Each step adds the line
// "PIPELINE:STEP DAY" to the file "ledger" in the same folder.
func (p Pipeline) File(schedule string) string {
	var text strings.Builder
	fmt.Fprintf(&text, "name: %s\nschedule: %q\nparams: {day: {date: -1d}}\nsteps:\n", p.Name, schedule)
	work := p.Work()
	for _, name := range slices.Sorted(maps.Keys(work)) {
		fmt.Fprintf(&text, "  %s:\n    script: echo \"%s:%[1]s $day\" >> ledger\n", name, p.Name)
		if len(work[name]) > 0 {
			fmt.Fprintf(&text, "    after: [%s]\n", strings.Join(work[name], ", "))
		}
	}
	return text.String()
}
