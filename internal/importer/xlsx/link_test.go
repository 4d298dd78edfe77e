package xlsx

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

func TestOnlyTheCommandLinksTheLibrary(t *testing.T) {
	testspeed.Slow(t)
	const format = `{{range .Deps}}{{if eq . "github.com/xuri/excelize/v2"}}{{$.ImportPath}}{{end}}{{end}}`
	out, err := exec.CommandContext(t.Context(), "go", "list", "-buildvcs=false", "-f", format, "../../../...").Output()
	require.NoError(t, err)
	var public []string
	for name := range strings.FieldsSeq(string(out)) {
		if !strings.Contains(name, "/internal/") {
			public = append(public, name)
		}
	}
	assert.Equal(t, []string{"github.com/coppicehq/coppice/cmd/coppice"}, public)
}
