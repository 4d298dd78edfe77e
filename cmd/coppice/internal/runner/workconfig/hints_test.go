package workconfig

import (
	"os"
	"regexp"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestErrorsSayWhatReplacesTheSyntaxOfOtherTools(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"steps: {s: {depends_on: a}}":     `steps.s.depends_on: unknown field; did you mean "after"?`,
		"steps: {s: {withItems: [a]}}":    `did you mean "each"?`,
		"steps: {s: {when: a}}":           `use "if"`,
		"steps: {s: {timezone: UTC}}":     "expected one of after,",
		"schedule: {timezone: UTC}":       `did you mean "zone"?`,
		"finally: {script: x}":            `together with "on_failure"`,
		"env: {A: b}":                     "belongs in each step",
		"steps: {s: {backoff: 5m}}":       "expected an object (name: value) with any of base, cap, factor, jitter",
		`schedule: ["@daily", "@hourly"]`: "a file has one schedule",
	} {
		assert.ErrorContains(t, newPipelineLoader("", nil).parse(text, false), want, text)
	}
}

func TestTheFilesOfThePortingGuideAreValid(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile(repository + "docs/guides/porting.md")
	require.NoError(t, err)
	files := regexp.MustCompile("(?s)```yaml(.*?)```").FindAllStringSubmatch(string(page), -1)
	require.NotEmpty(t, files)
	for _, file := range files {
		l := newPipelineLoader("", nil)
		require.NoError(t, l.parse(file[1], false), file[1])
		assert.Empty(t, l.Warnings)
	}
}
