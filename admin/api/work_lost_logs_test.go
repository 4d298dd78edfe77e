package api_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/joblog"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
)

func TestARemoteLogThatWasAnnouncedIsMissedUntilItArrives(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	run := newWorkCases(t)
	for outcome, fields := range map[string][]any{
		"complete": nil, "fatal": nil, "cancel": nil, "snooze": {"delay", "1h"}, "fan_out": {"children", []object{{"kind": "other"}}},
	} {
		run(outcome, func(f *fixture, w *remoteWorker, queue string) {
			f.Exec(`UPDATE coppice.queues SET keep_logs = 'all'`)
			for _, logged := range []bool{false, true} {
				id := f.insertTask(queue)
				selected := func() bool {
					_, err := joblog.Purge(t.Context(), pgdb.Of(f.Store), true)
					require.NoError(f.T, err)
					found, err := f.SearchJobs(t.Context(), store.JobSearch{Where: []string{fmt.Sprint("id=", id), "log!~paid"}})
					require.NoError(f.T, err)
					return len(found.Jobs) == 1
				}
				job := w.claimOne()
				w.settle(ending(job, outcome, append([]any{"logged", logged}, fields...)...))
				require.Equal(f.T, !logged, selected())
				sendLog(w, job, "ok", "declined")
				require.True(f.T, selected())
			}
			require.Zero(f.T, f.QueryInt(`SELECT count(*) FROM coppice.expected_logs`))
		})
	}
}
