package input_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/util/human"
)

func TestARetentionNeedsAUnitThatCannotBeMisread(t *testing.T) {
	t.Parallel()
	for text, hint := range map[string]string{
		"30": "30d for days", " 1.5": "1.5d for days", "6m": "6min or 180d", "6 m": "6min or 180d", "6m15d": "6min or 180d",
		"1.5m": "1.5min, or a number of days", "6M": "minutes or months", "6mo": "a number of days",
	} {
		_, _, err := input.Retention(text)
		assert.ErrorContains(t, err, hint, text)
	}
	const six = 6 * time.Minute
	for text, want := range map[string]time.Duration{
		"6min": six, "6 minutes": six, "6m0s": six, "PT6M": six, "00:06:00": six, human.Retention(six): six,
		"1h30m": 90 * time.Minute, "30d": 720 * time.Hour, "30s": 30 * time.Second, "1500ms": 1500 * time.Millisecond, "0": 0,
	} {
		got, _, err := input.Retention(text)
		assert.NoError(t, err, text)
		assert.Equal(t, want, got, text)
	}
	timeout, err := input.Duration("6m")
	assert.NoError(t, err)
	assert.Equal(t, six, timeout)
}
