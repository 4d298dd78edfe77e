package cli

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/view"
)

func TestAuditListsAndFollowsRowsAfterACursor(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.exec(`INSERT INTO coppice.audit (action, actor) VALUES ('repair', 'ann'), ('repair', 'bob'), ('repair', 'cy')`)
	got := f.run("audit", "--after", "0", "--limit", "2")
	require.Regexp(t, `ann.*\n.*bob`, got.ok())
	require.Contains(t, got.err, "--after 2")
	require.Equal(t, view.Audit{Rows: []view.AuditRow{}, Next: 3}, readJSON[view.Audit](f.run("audit", "--after", "3", "--json")))
	f.run("audit", "--follow").fails(exitUsage, "requires --after")
	f.run("audit", "--after", "-1").fails(exitUsage, "expected 0 or more")
	f.run("audit", "--after", "1", "--before", "3").fails(exitUsage, "--after and --before cannot be used together")

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	onPoll := func() { f.exec(`INSERT INTO coppice.audit (action, actor) VALUES ('repair', 'dee')`) }
	f.after = func(time.Duration) <-chan time.Time {
		onPoll()
		onPoll = cancel
		return time.After(0)
	}
	got = f.runUntil(ctx, "audit", "--after", "2", "--follow", "--json")
	require.Equal(t, exitInterrupted, got.code)
	var actors []string
	for _, line := range lines(got.out) {
		for _, r := range parseJSON[view.Audit](t, line).Rows {
			actors = append(actors, r.Actor)
		}
	}
	require.Equal(t, []string{"cy", "dee"}, actors)
}

func TestAuditRejectsAnUnknownAction(t *testing.T) {
	t.Parallel()
	newConsole(t).run("audit", "--action", "restored").fails(exitUsage, `invalid action "restored": expected one of cancel, deadline,`)
}
