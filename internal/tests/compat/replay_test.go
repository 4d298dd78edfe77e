package compat_test

import (
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/coppicehq/coppice/internal/tests/compat"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

// quickScripts returns the scripts that also run under -short: the last release's for inserts, retries and retention.
func quickScripts(t testing.TB) []string {
	t.Helper()
	all := releasesIn(t, "testdata")
	last := all[len(all)-1]
	return []string{last.path("scripts", "insert.script"), last.path("scripts", "dlq-change.script"), last.path("scripts", "archive.script")}
}

func TestTheMainScriptsOfTheLastReleaseGetTheSameAnswers(t *testing.T) {
	t.Parallel()
	replay(t, quickScripts(t), inProcess)
}

func TestReleasedScriptsGetTheSameAnswers(t *testing.T) {
	t.Parallel()
	testspeed.Slow(t)
	quick := quickScripts(t)
	eachRelease(t, func(t *testing.T, r release) {
		t.Helper()
		replay(t, slices.DeleteFunc(r.scriptsToReplay(t, false), func(name string) bool { return slices.Contains(quick, name) }), inProcess)
	})
}

func TestReleasedProgramsAndSlowScriptsRun(t *testing.T) {
	t.Parallel()
	testspeed.Slow(t)
	command, programs := buildCommand(t, compat.Root(t)), map[release]string{}
	all := releasesIn(t, "testdata")
	for i, r := range all {
		if i > 0 && maps.Equal(r.programSources(t), all[i-1].programSources(t)) {
			programs[r] = programs[all[i-1]]
		} else {
			programs[r] = buildPrograms(t, compat.Root(t), r)
		}
	}
	eachRelease(t, func(t *testing.T, r release) {
		t.Helper()
		replay(t, r.scriptsToReplay(t, true), binaries(command, programs[r]))
	})
}

// replay runs scripts as parallel subtests.
func replay(t *testing.T, scripts []string, run runner) {
	t.Helper()
	for _, name := range scripts {
		t.Run(filepath.Base(name), func(t *testing.T) {
			t.Parallel()
			runScript(t, name, run, false)
		})
	}
}

// scriptsToReplay returns the slow scripts of a release, or the others, without those that a later release repeats.
func (r release) scriptsToReplay(t testing.TB, slow bool) []string {
	t.Helper()
	all := releasesIn(t, filepath.Dir(string(r)))
	return slices.DeleteFunc(r.scripts(t), func(path string) bool {
		name := filepath.Base(path)
		return strings.HasPrefix(name, "slow-") != slow ||
			slices.ContainsFunc(all[slices.Index(all, r)+1:], func(later release) bool { return later.repeats(t, r, name) })
	})
}

// repeats reports whether r has a script of an earlier release with the same steps and inputs, and expects at least as much of it.
func (r release) repeats(t testing.TB, earlier release, script string) bool {
	t.Helper()
	for _, name := range filesIn(t, earlier.path("scripts")) {
		text, err := os.ReadFile(r.path("scripts", name))
		isInput := !strings.HasSuffix(name, ".script") && name != "unreachable.txt"
		if err != nil || isInput && string(text) != earlier.read(t, "scripts", name) {
			return false
		}
	}
	steps := parseScript(t, earlier.path("scripts", script))
	if runsPrograms(steps) && !maps.Equal(earlier.programSources(t), r.programSources(t)) {
		return false
	}
	return slices.EqualFunc(steps, parseScript(t, r.path("scripts", script)), func(was, is *step) bool {
		return was.text == is.text && len(breaks(was.recorded, is.recorded, nil)) == 0
	})
}

// runsPrograms reports whether a script runs anything but the coppice command.
func runsPrograms(steps []*step) bool {
	return slices.ContainsFunc(steps, func(s *step) bool {
		_, args := s.command(nil)
		return s.verb == "$" && args[0] != "coppice"
	})
}

// programSources returns the set of the programs' texts. It ignores comments, and the paths of their internal packages, which may move.
func (r release) programSources(t testing.TB) map[string]bool {
	t.Helper()
	ignored := regexp.MustCompile(`(?m)^(\t"\S+/examples/internal/\S+"|\t*//( .*)?)\n`)
	texts := map[string]bool{}
	for _, name := range filesIn(t, r.path("programs")) {
		texts[ignored.ReplaceAllString(r.read(t, "programs", name), "")] = true
	}
	return texts
}

func TestAScriptIsSkippedOnlyIfALaterReleaseRepeatsIt(t *testing.T) {
	t.Parallel()
	const script = "$ readme --json\n> fields . id:number\n"
	for _, c := range []struct {
		file, text string
		replayed   int
	}{
		{"scripts/a.script", script + "> fields . added:string\n", 0},
		{"scripts/a.script", "$ readme --json\n", 1},
		{"scripts/a.script", script + "exit 1\n", 1},
		{"scripts/state.sql", "changed", 1},
		{"programs/readme/main.go", "changed", 1},
		{"programs/readme/main.go", "// A comment.\n" + script, 0},
	} {
		dir := t.TempDir()
		earlier, later := release(filepath.Join(dir, "0.1.0")), release(filepath.Join(dir, "0.2.0"))
		for _, name := range []string{"scripts/a.script", "scripts/state.sql", "programs/readme/main.go"} {
			writeFile(t, earlier.path(name), script)
			writeFile(t, later.path(name), script)
		}
		writeFile(t, later.path(c.file), c.text)
		assert.Len(t, earlier.scriptsToReplay(t, false), c.replayed, c)
		assert.Len(t, later.scriptsToReplay(t, false), 1)
	}
}
