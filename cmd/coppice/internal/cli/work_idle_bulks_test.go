//go:build unix

package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

func TestWorkUntilIdleFinishesABulkRerunUnlessItIsPausedOrPaced(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for name, c := range map[string]struct {
		flags, state string
		trees        int64
	}{
		"plain":  {"", "done", 38},
		"canary": {"--canary 2", "done", 38},
		"paced":  {"--rate 1/h", "running", 1},
		"paused": {"", "paused", 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			f.insertDocument("[" + strings.Repeat(`{"kind": "k"},`, 37) + `{"kind": "k"}]`)
			f.workUntilIdle("true", "--kind", "k")
			f.runWords("tree rerun --where kind=k --yes --no-wait " + c.flags).ok()
			if c.state == "paused" {
				f.runWords("bulk pause 1").ok()
			}
			assert.Equal(t, c.trees, f.workUntilIdle("true", "--kind", "k").Completed)
			assert.EqualValues(t, c.state, readJSON[view.Bulk](f.runWords("bulk show 1 --json")).State)
		})
	}
}

func TestWorkUntilIdleLeavesABulkRerunThatWaitsForOtherWorkers(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	f.insertDocument(`[{"kind": "k"}, {"kind": "k"}]`)
	f.workUntilIdle("true", "--kind", "k")
	f.runWords("tree rerun --where kind=k --yes --no-wait --canary 1").ok()
	got := f.runWords("work --until-idle --kind other -- true")
	got.ok()
	require.Contains(t, got.err, "bulk operation 1 has not ended")
}
