package api_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/operator/view"
)

func TestRequestsAreReadAsPeopleWriteThem(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	const path, plain = "/dead-letters/delete", `{"filter": {"queue": "mail"}, "dry_run": true}`
	for _, body := range []string{"\ufeff" + plain + "\r\n", "\xff\xfe" + strings.Join(strings.Split(plain, ""), "\x00") + "\x00"} {
		require.True(t, decode[view.Delete](f.post(path, body)).DryRun)
	}
	for body, want := range map[string]string{
		`{"filter": {"text": "photos", "text": "refused"}}`:              "body.filter.text: given more than once",
		`{"filter": {"queue": "q"}, "dry_run": true, "DRY_RUN": false}`:  "body.DRY_RUN: given more than once",
		`{"filter": {"queue": "q"}, "filter": {"all": true}, "ids": []}`: "body.filter: given more than once",
		`{"filter": {"queue": "q", "kind": []}}`:                         "body.filter.kind: empty, or of the wrong type",
	} {
		require.Equal(t, want, f.post(path, body).requireProblem(422, "invalid-request"))
	}
	require.Contains(t, f.get("/dead-letters?since=2026-01-31T08:00+01:00").requireProblem(422, "invalid-filter"), "write + as %2B")
}
