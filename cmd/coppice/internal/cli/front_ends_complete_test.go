package cli

import (
	"encoding/json"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/admin/api"
	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// apiDocument is the part of the OpenAPI document that names routes and fields.
type apiDocument struct {
	Paths      map[string]map[string]struct{ Parameters []struct{ Name string } }
	Components struct {
		Schemas map[string]struct{ Properties map[string]any }
	}
}

func readAPIDocument(t *testing.T) (doc apiDocument) {
	t.Helper()
	text, err := api.OpenAPI()
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal(text, &doc))
	return doc
}

// consoleNames reports whether a page of the console has a name as a string, or at the end of a path.
func consoleNames(t *testing.T, page, name string) bool {
	t.Helper()
	text, err := os.ReadFile("../../../../admin/console/web/src/pages/" + page)
	require.NoError(t, err)
	return regexp.MustCompile(`["/]` + name + `"`).Match(text)
}

func TestEveryFilterFieldHasAFlagAndAParameter(t *testing.T) {
	t.Parallel()
	doc := readAPIDocument(t)
	saidByWhere := []string{"parent", "roots", "min_attempts", "max_attempts", "older_than", "newer_than"}
	notInConsole := []string{"id", "min_attempts", "max_attempts", "all"}
	for _, c := range []struct {
		fields                []ops.Field
		command, list, schema string
	}{
		{ops.DeadFields(), "dlq delete", "/dead-letters", "DeadFilter"},
		{ops.JobFields(), "job cancel", "/jobs", "ParamJobFilter"},
		{ops.AuditFields(), "audit", "/audit", ""},
	} {
		cmd := findCommand(c.command)
		var names []string
		for _, field := range c.fields {
			name := strings.ReplaceAll(field.Name, "-", "_")
			names = append(names, name)
			assert.Equal(t, !slices.Contains(saidByWhere, name), cmd.Flag(field.Name) != nil, "%s has --%s", c.command, field.Name)
			if name != "all" {
				assert.Contains(t, doc.Paths["/api/v1"+c.list]["get"].Parameters, struct{ Name string }{name}, "GET %s", c.list)
			}
			if c.schema == "DeadFilter" && !slices.Contains(notInConsole, name) {
				assert.True(t, consoleNames(t, "dead-selection.tsx", name), "the console's dead-selection.tsx lacks %s", name)
			}
		}
		if c.schema != "" {
			assert.ElementsMatch(t, names, slices.Collect(maps.Keys(doc.Components.Schemas[c.schema].Properties)), "the schema %s", c.schema)
		}
	}
}

func TestEveryJobActionIsComplete(t *testing.T) {
	t.Parallel()
	doc := readAPIDocument(t)
	for _, a := range ops.JobActions() {
		assert.NotContains(t, []string{a.Help, a.Done}, "", "%s lacks a text", a.Name)
		assert.Contains(t, a.Summary, "%s", a.Name)
		for noun, applies := range map[string]bool{"job": true, "tree": !a.JobOnly} {
			hasCommand := slices.ContainsFunc(findCommand(noun).Commands(), func(cmd *cobra.Command) bool { return cmd.Name() == a.Name })
			assert.Equal(t, applies, hasCommand, "the command %s %s", noun, a.Name)
			assert.Equal(t, applies, doc.Paths["/api/v1/"+noun+"s/{id}/"+a.Name] != nil, "the route to %s a %s", a.Name, noun)
			assert.Equal(t, applies && a.Bulk != "", doc.Paths["/api/v1/"+noun+"s/"+a.Name] != nil, "the route to %s %ss", a.Name, noun)
		}
		audit := strings.ReplaceAll(a.Name, "-", "_")
		assert.Contains(t, ops.AuditActions(), audit)
		spec := store.JobBulkSpec{Kind: dlqtype.BulkKind(audit), Scope: store.ScopeJob, IDs: []tree.ID{1}}
		if a.Bulk == store.BulkMove {
			spec.To.Queue = "mail"
		}
		err := spec.Check()
		assert.Equal(t, err == nil, string(a.Bulk) == audit, "the store and the table disagree on a bulk %s", a.Name)
		assert.True(t, consoleNames(t, "job-actions.tsx", a.Name), "the console's job-actions.tsx lacks %s", a.Name)
		assert.True(t, slices.ContainsFunc(frontEndCases(), func(c frontEndCase) bool { return c.audit == audit }),
			"frontEndCases lacks %s", a.Name)
	}
}
