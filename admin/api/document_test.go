package api_test

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/admin/api"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/treedoc"
)

func TestDocumentsHaveASchemaAndLinesInErrors(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	require.JSONEq(t, string(treedoc.JSONSchema()), string(decode[json.RawMessage](f.as(api.RoleProducer).get("/tree.schema.json"))))
	require.Equal(t, 1, decode[view.Inserts](f.post("/jobs/batch", `[{"$schema": "s", "kind": "a", "dedup_key": "d"}]`)).Inserted)
	for path, body := range map[string]string{
		"/jobs":       "\n{\"kind\": \"a\",\n\"queu\": 1}",
		"/trees":      "{\"kind\": \"a\", \"children\": [\n{\"kind\": \"b\",\n\"dedup_key\": \"d\"}]}",
		"/jobs/batch": "[{\"kind\": \"a\"},\n\n{\"kind\": \"\"}]",
		"/schedules":  "{\"name\": \"s\", \"cron\": \"@daily\",\n\"job\": {\"kind\": \"a\",\n\"priority\": 40000}}",
	} {
		answer := f.post(path, body).body
		require.Contains(t, answer, `"line":3`, path)
		require.Contains(t, answer, `(line 3)`, path)
	}
}
