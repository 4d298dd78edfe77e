package cli

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/demo/incident"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/testutil/testcheck"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
)

func TestDemoServesAnOutageInATemporarySchema(t *testing.T) {
	t.Parallel()
	testspeed.Slow(t)
	f := newFixture(t)
	f.insert("jobs", row{"id": 1, "kind": "mail.send", "queue": incident.QueueMail})
	holds := func(query string) (result bool) {
		return f.Pool.QueryRow(t.Context(), query).Scan(&result) == nil && result
	}
	s := f.startServer("demo", "--serve", "--small")
	schema := s.await(s.err, `status .*--schema (coppice_demo_\w+)\n`)
	s.useLink()
	page := parseJSON[view.DeadLetterPage](t, s.expect(200, "GET", "api/v1/dead-letters"))
	require.EqualValues(t, incident.Small().DeadLetters()+2, page.Counts.Dead, "with the step of the payouts, and that of the failed night")

	f.run("dlq", "retry", "--schema", schema, "--kind", "image.resize", "--yes").ok()
	require.Eventually(t, func() bool {
		return holds(`SELECT bool_or(restores > 0) AND bool_or('routine' = ANY (tags)) FROM ` + schema + `.history`)
	}, time.Minute, 20*time.Millisecond, "the worker runs retried jobs and routine work")
	st, err := store.New(f.Pool, schema)
	require.NoError(t, err)
	testcheck.AssertInvariants(t, st)

	s.stop()
	require.True(t, holds(`SELECT to_regnamespace('`+schema+`') IS NULL`), s.err.String())
	require.True(t, holds(`SELECT attempt = 0 FROM coppice.jobs WHERE id = 1`), "a service's job is left alone")
}

func TestDemoRejectsFlagsOfTheOtherDemo(t *testing.T) {
	t.Parallel()
	newConsole(t).run("demo", "--serve", "--files", "3").fails(exitUsage, "--files cannot be combined with --serve")
	newConsole(t).run("demo", "--listen", "0").fails(exitUsage, "--listen requires --serve")
	newConsole(t).run("demo", "--serve", "--listen", ":0").fails(exitUsage, "only on loopback")
}
