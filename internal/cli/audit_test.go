package cli

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/view"
)

func TestAuditListsAndFollowsTheRowsAfterOne(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.exec(`INSERT INTO coppice.audit (action, actor) VALUES ('repair', 'ann'), ('repair', 'bob'), ('repair', 'cy')`)
	got := w.run("audit", "--after", "0", "--limit", "2")
	require.Regexp(t, `ann.*\n.*bob`, got.ok())
	require.Contains(t, got.err, "--after 2")
	require.Equal(t, view.Audit{Rows: []view.AuditRow{}, Next: 3}, readJSON[view.Audit](w.run("audit", "--after", "3", "--json")))
	w.run("audit", "--follow").fails(exitUsage, "requires --after")
	w.run("audit", "--after", "-1").fails(exitUsage, "expected 0 or more")
	w.run("audit", "--after", "1", "--before", "3").fails(exitUsage, "--after and --before cannot be used together")

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	meanwhile := func() { w.exec(`INSERT INTO coppice.audit (action, actor) VALUES ('repair', 'dee')`) }
	w.after = func(time.Duration) <-chan time.Time {
		meanwhile()
		meanwhile = cancel
		return time.After(0)
	}
	got = w.runUntil(ctx, "audit", "--after", "2", "--follow", "--json")
	require.Equal(t, exitInterrupted, got.code)
	var actors []string
	for _, line := range lines(got.out) {
		for _, r := range parseJSON[view.Audit](t, line).Rows {
			actors = append(actors, r.Actor)
		}
	}
	require.Equal(t, []string{"cy", "dee"}, actors)
}
