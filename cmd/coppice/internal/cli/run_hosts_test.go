//go:build unix

package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

const hostsPipeline = `params: {shop: eu}
steps:
  a: {command: [sh, do, a]}
  b: {after: a, command: [sh, do, b]}
`

// startOn is start on a machine with the given name.
func (d *pipelineDir) startOn(host string, flags ...string) result {
	return d.runOn(host, append([]string{"run", d.path("p.yaml")}, flags...)...)
}

func (d *pipelineDir) runOn(host string, args ...string) result {
	var out, err strings.Builder
	a := d.app(&out, &err)
	a.Host = host
	code := a.Run(d.t.Context(), args)
	return result{d.t, code, out.String(), err.String()}
}

func TestRunOfAnotherHostIsNamedAndContinued(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	d := newPipelineDir(t, hostsPipeline)
	d.write("broken", "b")
	d.startOn("one").fails(exitFailed, "b failed")
	d.ran("a b")
	d.exec(`UPDATE {s}.idempotency_keys SET answer = regexp_replace(answer::text, ',"identity":.*', '}')::json`) // as in release 0.4.0

	d.startOn("two", "--continue", "1", "--param", "shop=us").fails(exitFailed, "tree 1 has another value of shop")
	d.write("other.yaml", hostsPipeline)
	d.runOn("two", "run", d.path("other.yaml"), "--continue", "1").fails(exitFailed, "not an unfinished run of this command")
	d.startOn("two", "--continue", "1").fails(exitFailed, "warning: tree 1 ran on host one")
	d.ran("b")
	d.startOn("two").fails(exitFailed, "continuing tree 1")
	d.ran("b")

	d.write("broken", "")
	d.startOn("three").fails(exitOK, "tree 1 is an unfinished run of this command on host two; to continue it here, add --continue 1")
	d.ran("a b")
	d.startOn("four", "--param", "shop=us").fails(exitOK, "give --param shop=eu, and add --continue 1")
	d.ran("a b")
	d.startOn("four", "--param", "shop=eu", "--continue", "1").ok()
	d.ran("b")
	assert.NotContains(t, d.startOn("five").err, "unfinished")
}

func TestTerminalIsAskedAboutTheRowsOfAnotherHost(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	d := newPipelineDir(t, "")
	d.write("rows", "x\ny\n")
	d.write("broken", "y")
	command := []string{"run", "--each", d.path("rows"), "--lines", "--", "sh", d.path("do"), "{}"}
	d.runOn("one", command...).fails(exitFailed, "failed")
	d.ran("x y")
	d.write("broken", "")
	d.terminal = true
	d.stdin = "y\n"
	d.runOn("two", command...).fails(exitOK, "Continue tree 1 and reuse its results")
	d.ran("y")
}
