package api

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"

	"github.com/coppicehq/coppice/internal/treedoc"
)

func (s *server) documentRoutes() {
	register(s, operation{
		ID: "getTreeSchema", Method: http.MethodGet, Path: "/tree.schema.json", Nodes: allNodes, Roles: everyone, Scoped: true,
		Summary: "Get the JSON Schema of jobs and trees",
	}, func(context.Context, *call, *struct{}) (json.RawMessage, error) { return treedoc.JSONSchema(), nil })
}

// withLine adds the line of the body to a problem with a job's document.
func (c *call) withLine(p *problem) *problem {
	t := problemType(strings.TrimPrefix(p.Type, problemPrefix))
	if len(p.Errors) != 1 || t != problemInvalidJob && t != problemDuplicate {
		return p
	}
	if path, ok := strings.CutPrefix(p.Errors[0].Location, "body"); ok {
		p.Errors[0].Line = treedoc.Line(c.body.data, strings.TrimPrefix(path, "."))
		p.Detail += fmt.Sprintf(" (line %d)", p.Errors[0].Line)
	}
	return p
}
