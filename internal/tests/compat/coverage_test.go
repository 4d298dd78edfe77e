package compat_test

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

// uncovered lists what a release has and its scripts do not use: commands, aliases, flags, environment variables, exit
// codes, programs and JSON fields, unless scripts/unreachable.txt excuses them.
func uncovered(t testing.TB, r release) (problems []string) {
	t.Helper()
	commands, answers := parseFacts(r.read(t, "commands.txt")), parseJSONTypes(r.read(t, "json.txt"))
	used := map[string]bool{}
	for _, name := range r.scripts(t) {
		for _, s := range parseScript(t, name) {
			if s.verb == "$" {
				markCommand(used, commands, s)
				markFields(used, answers, s.recorded)
			}
		}
	}
	for _, name := range filesIn(t, r.path("scripts")) {
		if strings.HasSuffix(name, ".sh") { // programs for coppice work
			for _, variable := range regexp.MustCompile(`COPPICE_[A-Z_]+`).FindAllString(r.read(t, "scripts", name), -1) {
				used[variable] = true
			}
		}
	}
	wanted := []string{"exit 0", "exit 1", "exit 2", "exit 3", "exit 130"}
	for _, name := range commands.names() {
		if !strings.HasSuffix(name, " --help") { // probeCommands runs it for every command
			wanted = append(wanted, name)
		}
	}
	for _, file := range filesIn(t, r.path("programs")) {
		if strings.HasSuffix(file, "/main.go") {
			wanted = append(wanted, programName(file))
		}
	}
	unreachable := parseFacts(r.read(t, "scripts", "unreachable.txt"))
	fields := 0
	for _, name := range slices.Sorted(maps.Keys(answers.structs)) {
		for _, field := range answers.structs[name].names() {
			fields++
			wanted = append(wanted, name+"."+field)
		}
	}
	for _, name := range wanted {
		if !used[name] && unreachable[name] == "" {
			problems = append(problems, name)
		}
	}
	t.Logf("%d JSON fields; %d fields and flags are listed as unreachable", fields, len(unreachable))
	return problems
}

// markCommand marks what a step uses. A usage error proves nothing about the flags beside it.
func markCommand(used map[string]bool, commands facts, s *step) {
	used[fmt.Sprint("exit ", s.exitCode())] = true
	if s.exitCode() == 2 {
		return
	}
	env, args := s.command(nil)
	for name := range env {
		used[name] = true
	}
	command := args[0]
	for args = args[1:]; len(args) > 0 && commands[command+" "+args[0]] != "" && args[0][0] != '-'; args = args[1:] {
		command += " " + args[0]
	}
	used[command] = true
	if target, ok := strings.CutPrefix(commands[command], "alias of "); ok {
		command = target
	}
	for _, arg := range args {
		flag, _, _ := strings.Cut(arg, "=")
		for owner := command; owner != "" && strings.HasPrefix(flag, "--"); owner = parentOf(owner) {
			if commands[owner+" "+flag] != "" {
				used[owner+" "+flag] = true
				break
			}
		}
	}
}

// markFields marks the fields that a recorded answer has with a value other than null, in each struct that it fits.
func markFields(used map[string]bool, j *jsonTypes, answer facts) {
	for root := range j.printed {
		seen, fits := map[string]bool{}, true
		for path, kind := range answer {
			if !strings.HasPrefix(path, ".") {
				continue
			}
			typ := root
			for _, key := range strings.FieldsFunc(path, func(r rune) bool { return strings.ContainsRune(".[]", r) }) {
				fields := j.structs[elementOf(typ)]
				if fields == nil || strings.HasPrefix(typ, "{}") {
					break // the keys are data
				}
				fits = fits && fields[key] != ""
				if kind != "null" || !strings.HasSuffix(path, "."+key) {
					seen[elementOf(typ)+"."+key] = true
				}
				typ = fields[key]
			}
		}
		for field, typ := range j.structs[root] {
			fits = fits && (strings.HasSuffix(typ, " omitted") || answer["."+field] != "" || answer[".[]."+field] != "")
		}
		if fits {
			maps.Copy(used, seen)
		}
	}
}

func TestScriptsCoverTheirRelease(t *testing.T) {
	t.Parallel()
	testspeed.Long(t) // recording checks the same, and the checksums keep it true
	eachRelease(t, func(t *testing.T, r release) {
		t.Helper()
		report(t, "no script of "+r.version()+" covers", uncovered(t, r))
	})
}

func TestCoverageNamesWhatNoScriptUses(t *testing.T) {
	t.Parallel()
	r := release(t.TempDir())
	writeFile(t, r.path("commands.txt"), "coppice a: command\ncoppice a --json: switch\ncoppice a --limit: value\ncoppice b: command\n")
	writeFile(t, r.path("json.txt"), "Job: answer\nJob.id: integer\nJob.key: string omitted\nJob.why: string omitted\n")
	writeFile(t, r.path("scripts", "unreachable.txt"), "Job.why: a reason\n")
	writeFile(t, r.path("scripts", "a.script"), "$ coppice a --json\n> fields . id:number\n$ coppice a --limit x\nexit 2\n")
	assert.Equal(t, []string{"exit 1", "exit 3", "exit 130", "coppice a --limit", "coppice b", "Job.key"}, uncovered(t, r))
}
