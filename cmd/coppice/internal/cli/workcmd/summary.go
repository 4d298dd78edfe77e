package workcmd

import (
	"fmt"
	"time"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/live/backlog"
	"github.com/coppicehq/coppice/internal/util/human"
)

func writeSummary(a *app.App, s *view.WorkSummary) error {
	if a.Flags.JSON {
		return a.WriteJSON(s)
	}
	text := fmt.Sprintf("%s after %s: %s completed, %s dead%s%s\n", map[bool]string{false: "idle", true: "interrupted"}[s.Interrupted],
		human.Duration(time.Duration(s.ElapsedSeconds*float64(time.Second))), human.Plural(s.Completed, "job"), human.Count(s.Dead),
		app.TextIf(s.Cancelled > 0, ", "+human.Count(s.Cancelled)+" cancelled"),
		app.TextIf(s.Retries > 0, ", "+human.Inflect(s.Retries, "retry", "retries")))
	for _, left := range s.Left {
		why := map[string]string{
			backlog.Stalled: "stalled by a dead child", backlog.NoWorker: "no worker runs that kind in that queue", backlog.Held: "held",
			backlog.Paused: "the queue is paused", backlog.Scheduled: "due later", backlog.Waiting: "waiting for other jobs",
		}[left.Reason]
		text += fmt.Sprintf("left: %s of kind %s in queue %s (%s%d): %s\n", human.Plural(left.Jobs, "job"), human.OneLine(left.Kind, 60),
			human.OneLine(left.Queue, 60), app.TextIf(left.Jobs > 1, "first ")+"ID ", left.First, why)
	}
	_, err := fmt.Fprint(a.Out, text)
	if s.Dead > 0 || len(s.Left) > 0 && s.Left[0].Reason == backlog.Stalled {
		a.Hint(`see the errors with "coppice dlq list", and run the jobs again with "coppice dlq retry"`)
	}
	return err
}
