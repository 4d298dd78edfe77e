//go:build unix

package conformance

import (
	"fmt"
	"strings"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/tree"
)

// logs returns a job's logs, each after its attempt and status.
func (r *trial) logs(id tree.ID) string {
	logs, err := r.client.Store().JobLogs(r.t.Context(), id)
	require.NoError(r.t, err)
	var text strings.Builder
	for _, l := range logs {
		fmt.Fprintf(&text, "%d %s: %s", l.Attempt, l.Status, l.Text)
	}
	return text.String()
}

// finalLogs waits for the log of a job's first attempt. A log follows its outcome, and on a busy machine that can take longer than
// JobLogs waits. Until then, the log is missing, or the part that was stored earlier is shown as interrupted.
func (r *trial) finalLogs(id tree.ID) string {
	r.t.Helper()
	eventually(r.t, "the attempt's final log is stored", func() bool {
		return query[bool](r.t, r.cluster, `SELECT EXISTS (SELECT FROM coppice.job_logs WHERE job_id = $1 AND status <> 'running'
			AND attempt = 1)`, id)
	})
	return r.logs(id)
}

func jobLogs(r *trial) {
	slow := r.begin(r.job(do("log", "slow"), do("wait", "gate"), do("log", "later"), do("fatal", "no")))
	r.await(slow, "waiting gate")
	snoozed := r.begin(r.job(do("log", "no file"), do("wait", "gate"), do("snooze", 7200)))

	id := r.begin(r.job(do("log", "odd\x1b[31m\x01 é"), do("retry", "no").inAttempt(1)))
	r.result(id)
	assert.Regexp(r.t, `^1 failed: .*odd\x{fffd} é\n(no\n)?$`, r.finalLogs(id))

	id = r.begin(r.job(do("log", "first"+strings.Repeat("€", 30_000)), do("log", "last"), do("fill", tree.MaxResultBytes)))
	r.dies(id, tree.ReasonBadResult)
	assert.Regexp(r.t, `^1 failed: .*first€+\x{fffd}*\n\[\.\.\. [\d,]+ bytes omitted \.\.\.\]\n\x{fffd}*€+\n.*last\n`, r.finalLogs(id))

	id = r.begin(r.job(do("log", "stuck"), do("wait", "never")).withAttempts(1), tree.Timeout(2*time.Second))
	r.dies(id, tree.ReasonAttemptsSpent)
	assert.Regexp(r.t, `^1 failed: .*stuck\n`, r.finalLogs(id))

	require.Eventually(r.t, func() bool { return r.logs(slow) != "" && r.logs(snoozed) != "" }, time.Minute, 20*time.Millisecond)
	assert.Regexp(r.t, `^1 running: .*slow\n$`, r.logs(slow))
	r.open("gate")
	r.dies(slow, tree.ReasonFatal)
	assert.Regexp(r.t, `^1 failed: .*slow\n.*later\n(no\n)?$`, r.finalLogs(slow))

	// The queue does not keep this log, but it was stored while it ran, and a follower still gets its end.
	eventually(r.t, "the snoozed attempt's log ends", func() bool { return r.logs(snoozed) == "" })
	assert.Zero(r.t, query[int](r.t, r.cluster, `SELECT count(*) FROM coppice.job_logs WHERE job_id = $1 AND status <> 'snoozed'`, snoozed))
}
