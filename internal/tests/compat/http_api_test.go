package compat_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/admin/api"
)

// httpSchema is the part of a JSON schema that is a promise.
type httpSchema struct {
	Ref                  string `json:"$ref"`
	Type                 any    // a name, or a list of names
	Enum                 []any
	OneOf                []*httpSchema
	Items                *httpSchema
	Properties           map[string]*httpSchema
	AdditionalProperties json.RawMessage
	Required             []string
}

type httpContent struct {
	Content map[string]struct{ Schema *httpSchema }
}

// httpAPI is an OpenAPI document as facts. They include the names of schemas, which become types in generated clients.
type httpAPI struct {
	schemas  map[string]*httpSchema
	promises facts // what later releases must keep
	demands  facts // what requests must have, with the promise that each belongs to; later releases add none to old promises
}

func describeHTTP(t testing.TB, text string) *httpAPI {
	t.Helper()
	var document struct {
		Paths map[string]map[string]struct {
			OperationID string
			Roles       []string `json:"x-roles"`
			Scoped      bool     `json:"x-queue-scoped"`
			Parameters  []struct {
				Name, In string
				Required bool
				Schema   *httpSchema
			}
			RequestBody httpContent
			Responses   map[string]httpContent
		}
		Components struct{ Schemas map[string]*httpSchema }
	}
	require.NoError(t, json.Unmarshal([]byte(text), &document))
	require.NotEmpty(t, document.Paths, "the OpenAPI document has no routes")
	h := &httpAPI{document.Components.Schemas, facts{}, facts{}}
	for name, schema := range h.schemas {
		h.promises["schema "+name] = "defined"
		for field := range schema.Properties {
			h.promises["schema "+name+"."+field] = "defined"
		}
	}
	for path, methods := range document.Paths {
		for method, op := range methods {
			route := strings.ToUpper(method) + " " + path
			h.promises[route] = op.OperationID
			for _, role := range op.Roles {
				h.promises[route+" role "+role] = "allowed"
			}
			if op.Scoped {
				h.promises[route+" with limited queues"] = "allowed"
			}
			for _, p := range op.Parameters {
				if h.add(route+" "+p.In+"."+p.Name, p.Schema, true, nil); p.Required {
					h.demands[route+" "+p.In+"."+p.Name] = route
				}
			}
			for _, content := range op.RequestBody.Content {
				h.add(route+" body", content.Schema, true, nil)
			}
			for status, response := range op.Responses {
				h.promises[route+" status "+status] = "defined"
				for _, content := range response.Content {
					h.add(route+" "+status, content.Schema, false, nil)
				}
			}
		}
	}
	return h
}

// add describes a value. A request may accept more types later, but an answer must keep exactly its own.
func (h *httpAPI) add(path string, s *httpSchema, inRequest bool, within []string) {
	types := h.addParts(path, s, inRequest, within)
	if slices.Sort(types); !inRequest {
		h.promises[path] = strings.Join(types, " or ")
		return
	}
	for _, name := range types {
		h.promises[path+" as "+name] = "accepted"
	}
}

// addParts describes the fields, items and values of a schema, and returns its types. within holds the enclosing schemas.
func (h *httpAPI) addParts(path string, s *httpSchema, inRequest bool, within []string) (types []string) {
	switch {
	case slices.Contains(within, s.Ref):
		return []string{"object"}
	case s.Ref != "":
		return h.addParts(path, h.schemas[strings.TrimPrefix(s.Ref, "#/components/schemas/")], inRequest, append(within, s.Ref))
	case s.OneOf != nil:
		for _, alternative := range s.OneOf {
			types = append(types, h.addParts(path, alternative, inRequest, within)...)
		}
		return types
	case s.Type == nil:
		return []string{"any"}
	}
	for _, value := range s.Enum {
		h.promises[fmt.Sprint(path, " value ", value)] = "defined"
	}
	if s.Items != nil {
		h.add(path+"[]", s.Items, inRequest, within)
	}
	if values := new(httpSchema); json.Unmarshal(s.AdditionalProperties, values) == nil {
		h.add(path+"{}", values, inRequest, within)
	}
	for name, field := range s.Properties {
		h.add(path+"."+name, field, inRequest, within)
	}
	for _, name := range s.Required {
		if inRequest {
			h.demands[path+"."+name] = path + " as object"
		} else {
			h.promises[path+"."+name+" presence"] = "always"
		}
	}
	return strings.Fields(strings.Trim(fmt.Sprint(s.Type), "[]"))
}

func httpBreaks(released, current *httpAPI) []string {
	problems := breaks(released.promises, current.promises, nil)
	for _, name := range current.demands.names() {
		if released.demands[name] == "" && released.promises[current.demands[name]] != "" {
			problems = append(problems, name+": now required")
		}
	}
	return problems
}

func currentOpenAPI(t testing.TB) string {
	t.Helper()
	document, err := api.OpenAPI()
	require.NoError(t, err)
	return string(document)
}

func TestReleasedHTTPAPIIsKept(t *testing.T) {
	t.Parallel()
	report(t, "http", httpBreaks(describeHTTP(t, recorded(t, "openapi.json")), describeHTTP(t, currentOpenAPI(t))))
}

func TestHTTPComparerTellsBreaksFromAdditions(t *testing.T) {
	t.Parallel()
	source := strings.Join(strings.Fields(currentOpenAPI(t)), "")
	released := describeHTTP(t, source)
	for _, c := range []struct{ from, to, want string }{
		{`"/api/v1/audit"`, `"/api/v1/log"`, "GET /api/v1/audit: removed"},
		{`"name":"oldest"`, `"name":"ascending"`, "query.oldest as boolean: removed"},
		{`"name":"oldest"`, `"name":"oldest","required":true`, "query.oldest: now required"},
		{`"letters":{`, `"entries":{`, "GET /api/v1/dead-letters 200.letters[].id: removed"},
		{`"type":"boolean"`, `"type":["boolean","null"]`, "changed from boolean to boolean or null"},
		{`"required":["kind"]`, `"required":["kind","queue"]`, "POST /api/v1/jobs body.queue: now required"},
		{`"urn:coppice:problem:locked",`, ``, "value urn:coppice:problem:locked: removed"},
		{`"admin","producer"]`, `"admin"]`, "POST /api/v1/jobs role producer: removed"},
		{`JobDefinition`, `NewJob`, "schema JobDefinition: removed"},
		{`"letters":{`, `"more":{"type":"string"},"letters":{`, ""},
		{`"required":["kind"]`, `"required":[]`, ""},
	} {
		require.True(t, strings.Contains(source, c.from), c.from) //nolint:testifylint // Contains would print the document
		problems := httpBreaks(released, describeHTTP(t, strings.ReplaceAll(source, c.from, c.to)))
		if c.want == "" {
			require.Empty(t, problems, c.to)
		} else {
			require.Contains(t, strings.Join(problems, "\n"), c.want)
		}
	}
}
