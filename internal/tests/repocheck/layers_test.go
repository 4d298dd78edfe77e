package repocheck_test

import (
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// layers lists the packages from the bottom up. Outside tests, a package may depend only on those of earlier lines, directly or
// not, and on none that follows a "!" on its own line. "x/..." is one unit, without the packages that have an entry of their own.
// Libraries that are not listed may be used anywhere.
const layers = `
internal/reserved  internal/offset  internal/startgate  internal/reload  internal/clip
internal/validate
tree
store/storetype
dlq/dlqtype
internal/util/...
engine/schedule/scheduletype
internal/input/...  internal/store/base/payload  admin/console
internal/params
internal/treedoc/...

database/sql/...
github.com/jackc/...
migrations  internal/pglocal  ! tree
internal/store/base/...
internal/store/periods/...
internal/store/live/...
internal/store/schedule
internal/store/recovery/...
internal/store/inspect/...
internal/store/upkeep/...  internal/store/access/...
dlq  ! internal/pglocal
store  engine/internal/...

engine  reaper  ! internal/pglocal
internal/operator/view  ! engine
internal/operator/ops  ! engine
engine/schedule  engine/pipeline  engine/encryption
engine/service
engine/enginetest

github.com/danielgtaylor/huma/...  github.com/prometheus/...
admin/api/...  ! github.com/prometheus/...
engine/telemetry/...  internal/demo/...  cmd/coppice/internal/importer/...  ! github.com/danielgtaylor/huma/...
examples/...  cmd/coppice/internal/runner/...  ! github.com/danielgtaylor/huma/...

github.com/spf13/...
cmd/...

go.opentelemetry.io/otel/sdk/...
internal/testutil/...
internal/tests/...
`

// unit is an entry of layers.
type unit struct {
	name   string
	layer  int
	denied []string
}

// unitFinder returns a function that finds the entry of a package, which has no name if there is none.
func unitFinder() func(importPath string) unit {
	units := map[string]unit{}
	for layer, line := range strings.Split(layers, "\n") {
		names, denied, _ := strings.Cut(line, "!")
		for name := range strings.FieldsSeq(names) {
			units[name] = unit{name, layer, strings.Fields(denied)}
		}
	}
	return func(importPath string) unit {
		name := strings.TrimPrefix(importPath, module+"/")
		found := units[name]
		for ; found.name == "" && name != ""; name = name[:max(0, strings.LastIndex(name, "/"))] {
			found = units[name+"/..."]
		}
		return found
	}
}

func TestImportsPointOneWay(t *testing.T) {
	t.Parallel()
	list := exec.CommandContext(t.Context(), "go", "list", "-buildvcs=false", "-f", `{{.ImportPath}} {{join .Deps " "}}`, "./...")
	list.Dir = root(t)
	out, err := list.Output()
	require.NoError(t, err)
	require.Contains(t, string(out), module+"/engine ")
	unitOf := unitFinder()
	for line := range strings.Lines(string(out)) {
		paths := strings.Fields(line)
		from := unitOf(paths[0])
		if strings.Contains(paths[0], "/node_modules/") || !assert.NotEmpty(t, from.name, "add %s to the layers", paths[0]) {
			continue
		}
		for _, dependency := range paths[1:] {
			if to := unitOf(dependency); to.name != from.name && (to.layer >= from.layer || slices.Contains(from.denied, to.name)) {
				t.Errorf("%s must not depend on %s", paths[0], dependency)
			}
		}
	}
}
