//go:build unix

package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
)

func TestRecordOfADeadStepHasTheNameAndParamsOfItsRun(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, loadingPipeline)
	d.env[app.KeysEnv] = "k1:" + strings.Repeat("A", 43) + "="
	d.write("broken", "load-secret\nrefund-secret\n")
	id := d.insertRun("v=secret")
	d.serveFile()
	export := []string{"dlq", "export"}
	assert.Contains(t, d.run(append(export, "--encrypted")...).ok(), `"run":{"id":`+id+`,"name":"p","kind":"pipeline:p","queue":"p","params":["coppice.encrypted"`)

	d.run("tree", "cancel", id, "--yes").ok()
	d.exec("DELETE FROM {s}.history")
	assert.Equal(t, 2, strings.Count(d.run(export...).ok(), `"params":{"v":"secret"}`), "the step and the failure job")
	d.run("queue", "hide", "p").ok()
	hidden := d.run(export...)
	hidden.fails(exitFailed, "--reveal")
	assert.NotContains(t, hidden.out, "secret")
}
