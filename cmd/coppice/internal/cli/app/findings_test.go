package app

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestTheOptionsOfAMessageAreSpelledAsFlags(t *testing.T) {
	t.Parallel()
	for message, want := range map[string]string{
		"the option repeat runs it, and the option skip leaves it out": "--repeat runs it, and --skip leaves it out",
		"the option repeat-once-only accepts that":                     "--repeat-once-only accepts that",
		"retry with the option allow_undone":                           "retry with --allow-undone",
		"curl: the option skipping is unknown":                         "curl: the option skipping is unknown",
	} {
		assert.Equal(t, want, SpellOptions(message))
	}
}
