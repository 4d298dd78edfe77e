package api

import (
	"cmp"
	_ "embed"
	"encoding/json"
	"io"
	"maps"
	"net/http"
	"path"
	"reflect"
	"slices"
	"strings"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humago"

	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/treedoc"
	"github.com/coppicehq/coppice/tree"
)

const apiDescription = `Inspect and control the jobs, trees, queues and dead letters of one Coppice schema.

Each operation lists the roles that may call it as x-roles. Credentials that are limited to queues may call it only if
x-queue-scoped is true. Lists return the cursor of their next page as "next". Errors are RFC 9457 problems. Later
releases add operations, parameters, fields and enum values; the changelog names any that they remove.`

// marshalResponse encodes a response as JSON. One with payloads for a remote worker, or a very long one, encodes itself.
func marshalResponse(w io.Writer, response any) error {
	if v, ok := response.(interface{ WriteVerbatim(io.Writer) error }); ok {
		return v.WriteVerbatim(w)
	}
	return huma.DefaultJSONFormat.Marshal(w, response)
}

func newHuma(mux *http.ServeMux) huma.API {
	format := huma.Format{Marshal: marshalResponse, Unmarshal: unmarshalBody}
	return humago.New(mux, huma.Config{
		OpenAPI: &huma.OpenAPI{
			Info:     &huma.Info{Title: "Coppice API", Version: "1", Description: apiDescription},
			Servers:  []*huma.Server{{URL: "../..", Description: "Relative to this document, under any prefix"}},
			Security: []map[string][]string{{"bearer": {}}},
			Components: &huma.Components{
				Schemas: huma.NewMapRegistry("#/components/schemas/", schemaNamer()),
				SecuritySchemes: map[string]*huma.SecurityScheme{
					"bearer": {Type: "http", Scheme: "bearer", Description: "A token. A server may accept other credentials instead."},
				},
			},
		},
		Formats:      map[string]huma.Format{"application/json": format, "json": format},
		Transformers: []huma.Transformer{replaceValidationError},
	})
}

// schemaNamer names schemas after their Go types. A type whose name is taken gets its package as a prefix.
func schemaNamer() func(reflect.Type, string) string {
	owners := map[string]reflect.Type{}
	return func(t reflect.Type, hint string) string {
		for t.Kind() == reflect.Pointer {
			t = t.Elem()
		}
		name := huma.DefaultSchemaNamer(t, hint)
		switch {
		case t == reflect.TypeFor[deadletter.Refusal](), t == reflect.TypeFor[bulk.Outcomes]():
			return "Bulk" + name
		case t == reflect.TypeFor[tree.Failure]():
			return "TreeFailure"
		case t == reflect.TypeFor[tree.Finding]():
			return "ActionFinding"
		case t == reflect.TypeFor[treedoc.Job]():
			return "JobDefinition"
		case t == reflect.TypeFor[deadletter.DeadFilter]():
			return "StoredDeadFilter"
		case t == reflect.TypeFor[view.Delete](), t == reflect.TypeFor[view.Keep]():
			return name + "Result"
		case t.Kind() != reflect.Struct || t.Name() == "":
		case owners[name] == nil:
			owners[name] = t
		case owners[name] != t:
			pkg := path.Base(t.PkgPath())
			return strings.ToUpper(pkg[:1]) + pkg[1:] + name
		}
		return name
	}
}

// descriptions holds the comments of package view, by "Type" and "Type.Field". TestOpenAPIDocumentIsCurrent generates it.
//
//go:embed descriptions.json
var descriptions []byte

// OpenAPI returns the API's OpenAPI 3.1 document as JSON. It needs no database.
func OpenAPI() ([]byte, error) {
	var comments map[string]string
	if err := json.Unmarshal(descriptions, &comments); err != nil {
		return nil, err
	}
	return describe(comments)
}

func describe(comments map[string]string) ([]byte, error) {
	doc := newServer(Config{}).huma.OpenAPI()
	schemas := doc.Components.Schemas
	delete(schemas.Map(), "ErrorModel") // huma's own errors, which replaceValidationError converts
	delete(schemas.Map(), "ErrorDetail")
	var types []any
	for _, t := range slices.Sorted(maps.Keys(problemStatuses())) {
		types = append(types, problemPrefix+string(t))
	}
	schemas.Map()["Problem"].Properties["type"].Enum = types
	inRequests := map[*huma.Schema]bool{}
	for _, item := range doc.Paths {
		for _, op := range []*huma.Operation{item.Get, item.Post, item.Put, item.Patch, item.Delete} {
			if op == nil {
				continue
			}
			for _, p := range op.Parameters {
				if alternatives := p.Schema.OneOf; len(alternatives) > 0 { // a query has no single values, only lists of one
					p.Schema = alternatives[len(alternatives)-1]
				}
				p.Schema.Nullable = false
			}
			if op.RequestBody != nil {
				for _, content := range op.RequestBody.Content {
					markSchemas(schemas, content.Schema, inRequests)
				}
			}
		}
	}
	for name, schema := range schemas.Map() {
		if !inRequests[schema] {
			schema.AdditionalProperties = nil // later releases add fields
		}
		t := schemas.TypeFromRef("#/components/schemas/" + name)
		addComments(schema, t, comments)
		correctNulls(schema, t)
	}
	out, err := json.MarshalIndent(doc, "", "  ")
	return append(out, '\n'), err
}

// markSchemas adds s, and the schemas that it refers to, to a set.
func markSchemas(registry huma.Registry, s *huma.Schema, set map[*huma.Schema]bool) {
	if s == nil || set[s] {
		return
	}
	set[s] = true
	markSchemas(registry, registry.SchemaFromRef(s.Ref), set)
	markSchemas(registry, s.Items, set)
	for _, property := range s.Properties {
		markSchemas(registry, property, set)
	}
}

// addComments describes a struct and its fields by their comments in package view.
func addComments(schema *huma.Schema, t reflect.Type, comments map[string]string) {
	inView := t.PkgPath() == reflect.TypeFor[view.Job]().PkgPath()
	if inView {
		schema.Description = cmp.Or(schema.Description, comments[t.Name()])
	}
	for f := range t.Fields() {
		name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		if property := schema.Properties[name]; property != nil && inView {
			property.Description = cmp.Or(property.Description, comments[t.Name()+"."+f.Name])
		} else if f.Anonymous && f.Type.Kind() == reflect.Struct {
			addComments(schema, f.Type, comments)
		}
	}
}

// correctNulls describes the fields of struct t as they are encoded: lists are never null, and pointers to structs may be.
func correctNulls(schema *huma.Schema, t reflect.Type) {
	for _, f := range reflect.VisibleFields(t) {
		name, options, _ := strings.Cut(f.Tag.Get("json"), ",")
		switch property := schema.Properties[name]; {
		case property == nil:
		case property.Type == huma.TypeArray:
			property.Nullable = f.Tag.Get("nullable") == "true"
		case property.Ref != "" && f.Type.Kind() == reflect.Pointer && options == "":
			orNull := []*huma.Schema{{Ref: property.Ref}, {Type: "null"}}
			schema.Properties[name] = &huma.Schema{Description: property.Description, OneOf: orNull}
		}
	}
}
