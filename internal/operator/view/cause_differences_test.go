package view_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
)

func TestCausesWithTheSameLineShowWhatDiffers(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("x", 200)
	differences := view.CauseDifferences([]deadletter.DeadCause{
		{ID: "disk", Headline: "exit status 1", Template: "exit status # while it wrote: disk full", Error: "at 10:00"},
		{ID: "denied", Headline: "exit status 1", Template: "exit status # while it wrote: access denied", Error: "at 11:00"},
		{ID: "alone", Headline: "timeout", Template: "timeout"},
		{ID: "404", Headline: "refused", Status: "404"},
		{ID: "503", Headline: "refused", Status: "503"},
		{ID: "a", Headline: long + "/a", Template: long + "/a"},
		{ID: "b", Headline: long + "/b", Template: long + "/b"},
		{ID: "hidden", Headline: "(hidden)"},
		{ID: "hidden too", Headline: "(hidden)"},
	}, 80)
	assert.Equal(t, map[string]string{
		"disk": "disk full", "denied": "access denied", "404": "404", "503": "503", "a": long[:49] + "/a", "b": long[:49] + "/b",
	}, differences)
}
