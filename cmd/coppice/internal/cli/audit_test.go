package cli

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/operator/view"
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
	newConsole(t).run("audit", "--action", "restored").fails(exitUsage, `invalid action "restored": expected one of cancel, discard, deadline,`)
}

func TestAuditFiltersByTime(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.exec(`INSERT INTO coppice.audit (at, action, actor) VALUES ('2026-01-31 15:00Z', 'repair', 'ann'),
		(now() - interval '3 hours', 'repair', 'bob'), (now(), 'repair', 'cy')`)
	for flags, want := range map[string]string{
		"--since 2h": "cy", "--until 2h": "bob ann", "--since 4h --until 2h": "bob", "--since 4h --since 2h": "cy",
		"--until 2026-01-31T15:00": "", "--since 2026-01-31T16:00+01:00 --until 4h": "ann", "--after 0 --since 4h": "bob cy",
	} {
		var actors []string
		for _, r := range readJSON[view.Audit](f.run(strings.Fields("audit --json " + flags)...)).Rows {
			actors = append(actors, r.Actor)
		}
		require.Equal(t, want, strings.Join(actors, " "), flags)
	}
	f.run("audit", "--since", "1h", "--until", "2h").fails(exitUsage, "--since: empty time range")
	f.run("audit", "--until", "yesterday").fails(exitUsage, "--until: ambiguous time")
	f.run("audit", "--after", "2h").fails(exitUsage, "for a time, use --since")
}
