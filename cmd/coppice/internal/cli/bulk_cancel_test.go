package cli

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestCancellingARetryCountsWhatRetentionSparesOnlyForIt(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	for id := 1; id <= 3; id++ {
		f.insert("dead_jobs", row{"id": id, "queue": "mail", "failed_at": "2026-01-01"})
	}
	for _, bulk := range []string{"1", "2"} {
		f.runWords("dlq retry --queue mail --rate 1/h --no-wait --yes").ok()
		f.runWords("bulk pause " + bulk).ok()
	}
	f.runWords("dlq keep 3").ok()
	f.runWords("queue retention mail --dead 1h --yes").ok()
	assert.NotContains(t, f.runWords("bulk cancel 1 --yes").err, "Retention", "the other retry spares them too")
	f.runWords("bulk cancel 2").fails(exitUsage, "Retention spares 2 expired dead letters only for it")
}
