package worker

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/tree"
)

func TestALongDrainOfManyJobsLogsLittle(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		jobs := &runningJobs{began: map[*engine.JobInfo]time.Time{}}
		for id := range tree.ID(25) {
			jobs.began[&engine.JobInfo{ID: id + 2, RootID: 1, Kind: "sales:load"}] = time.Now().Add(-time.Duration(id) * time.Minute)
		}
		done := make(chan struct{})
		time.AfterFunc(time.Hour, func() { close(done) })
		var out strings.Builder
		jobs.report(t.Context(), done, &out)
		lines := strings.Split(out.String(), "\n")
		assert.Equal(t, []string{"draining; waiting for 25 jobs:", "  sales:load, job 26 of tree 1, running for 24m"}, lines[:2])
		assert.Equal(t, "  and 15 more", lines[11])
		assert.Equal(t, 10, strings.Count(out.String(), "waiting for"))
	})
}
