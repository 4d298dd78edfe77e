package schedule_test

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/tree"
)

func TestDeclaringAKeyThatOutlastsATickWarns(t *testing.T) { //nolint:tparallel // the subtests share a database
	t.Parallel()
	scenarios(t, map[string]func(*fixture){"in Go": func(f *fixture) {
		var log strings.Builder
		logger := slog.New(slog.NewTextHandler(&log, nil))
		for _, c := range []struct {
			cron, zone   string
			kept, jitter time.Duration
			warns        bool
		}{
			{cron: "@daily", kept: day + time.Minute, warns: true},
			{cron: "@daily", kept: day},
			{cron: "@daily", kept: day, zone: "Europe/Berlin"},
			{cron: "@daily", kept: day, jitter: 6 * time.Hour},
			{cron: "0 9,10 * * *", kept: 2 * time.Hour, warns: true},
			{cron: "@daily"},
			{cron: schedule.Manual, kept: day},
		} {
			log.Reset()
			def := schedule.Definition{Name: "s", Cron: c.cron, Zone: c.zone, Jitter: c.jitter, Job: tree.New(note{}, tree.Dedup("k"), tree.DedupFor(c.kept))}
			_, err := schedule.New(f.client, schedule.Config{Logger: logger, Schedules: []schedule.Definition{def}})
			require.NoError(f.t, err)
			require.Equal(f.t, c.warns, strings.Contains(log.String(), "keeps its dedup key"), "%+v", c)
		}
		f.Scheduler = schedule.ForStore(f.client.Store(), logger)
		f.create(schedule.Definition{Document: []byte(`{"kind": "note", "children": [{"kind": "note", "dedup_key": "k", "dedup_for": "48h"}]}`)})
		require.Contains(f.t, log.String(), "keeps its dedup key for 2d")
	}})
}
