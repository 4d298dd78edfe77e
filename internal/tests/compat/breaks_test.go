package compat_test

import (
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/coppicehq/coppice/internal/tests/compat"
)

// A difference from the last release is reported as "AREA: PROBLEM". One test reports on each area.
func areas() []string {
	return []string{"go", "commands", "http", "tree.schema.json", "pipeline.schema.json", "python", "typescript", "upgraded"}
}

// deliberateBreak is an entry of breaks.txt.
type deliberateBreak struct {
	patterns  []string
	why, step string
}

func parseBreaks(text string) (entries []deliberateBreak) {
	for paragraph := range strings.SplitSeq(text, "\n\n") {
		var entry deliberateBreak
		fields := 0
		for line := range strings.Lines(paragraph) {
			if strings.HasPrefix(line, "#") {
				continue
			}
			fields++
			field, value, _ := strings.Cut(line, ":")
			switch value = strings.TrimSpace(value); field {
			case "break":
				entry.patterns = append(entry.patterns, value)
			case "why":
				entry.why = value
			case "step":
				entry.step = value
			}
		}
		if fields > 0 {
			entries = append(entries, entry)
		}
	}
	return entries
}

// unlisted returns the problems of an area that no entry lists, and the area's patterns that match no problem.
func unlisted(entries []deliberateBreak, area string, problems []string) (lines []string) {
	for _, problem := range problems {
		lines = append(lines, area+": "+problem)
	}
	var unused []string
	all := slices.Clone(lines)
	for _, entry := range entries {
		for _, pattern := range entry.patterns {
			matches := regexp.MustCompile("^" + strings.ReplaceAll(regexp.QuoteMeta(pattern), `\*`, ".*")).MatchString
			if strings.HasPrefix(pattern, area+": ") && !slices.ContainsFunc(all, matches) {
				unused = append(unused, "matches nothing: "+pattern)
			}
			lines = slices.DeleteFunc(lines, matches)
		}
	}
	return append(lines, unused...)
}

// report fails the test unless breaks.txt lists exactly the problems of an area.
func report(t testing.TB, area string, problems []string) {
	t.Helper()
	if lines := unlisted(parseBreaks(readFile(t, "breaks.txt")), area, problems); len(lines) > 0 {
		t.Errorf("this differs from the manual of %s; change the code, or list a deliberate break in breaks.txt:\n%s", compat.LastVersion, strings.Join(lines, "\n"))
	}
}

// unexplained says what the entries lack.
func unexplained(entries []deliberateBreak, page string) (problems []string) {
	steps, _, _ := strings.Cut(page, "\n## Steps for older releases\n")
	steps = strings.ToLower(strings.Join(strings.Fields(steps), " "))
	for _, entry := range entries {
		if len(entry.patterns) == 0 || entry.why == "" || entry.step == "" {
			problems = append(problems, fmt.Sprintf("%q needs the lines break, why and step", entry.patterns))
		} else if !strings.Contains(steps, strings.ToLower(entry.step)) {
			problems = append(problems, fmt.Sprintf("%s has no upgrade step from the last release with %q", upgradePage, entry.step))
		}
		for _, pattern := range entry.patterns {
			if area, _, _ := strings.Cut(pattern, ": "); !slices.Contains(areas(), area) {
				problems = append(problems, fmt.Sprintf("%q begins with none of the areas %v", pattern, areas()))
			}
		}
	}
	return problems
}

func TestEveryBreakHasAReasonAndAnUpgradeStep(t *testing.T) {
	t.Parallel()
	assert.Empty(t, unexplained(parseBreaks(readFile(t, "breaks.txt")), readFile(t, filepath.Join(compat.Root(t), upgradePage))))
}

func TestEveryUpgradedCopyIsAListedBreak(t *testing.T) {
	t.Parallel()
	names := filesIn(t, upgradedFolder)
	for _, name := range names {
		assert.FileExists(t, filepath.Join(recordedFolder, name))
	}
	report(t, "upgraded", names)
}

func TestABreakPassesOnlyIfItIsListedAndExplained(t *testing.T) {
	t.Parallel()
	entries := parseBreaks("# A comment.\n\nbreak: go: dlq.*.Old: removed\nbreak: go: dlq.Kept\nbreak: http: GET\nwhy: it lost jobs\nstep: Call `New` instead\n")
	assert.Equal(t, []string{"go: dlq.Old: removed", "matches nothing: go: dlq.Kept"},
		unlisted(entries, "go", []string{"dlq.Letters.Old: removed (was func())", "dlq.Old: removed"}))

	const step = "- Call `New`\n  instead.\n"
	assert.Empty(t, unexplained(entries, step+"\n## Steps for older releases\n"))
	assert.Len(t, unexplained(entries, "\n## Steps for older releases\n"+step), 1)
	assert.Len(t, unexplained(parseBreaks("break: golang: dlq.Old\nstep: Call\n"), step), 2)
}
