//go:build unix

package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestALargeResultReachesItsReaderOrFailsTheStep(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, `name: p
steps:
  parts: {each: {file: rows.txt, lines: true}, script: 'printf %04000d 0 | tr 0 x'}
  variable: {after: parts, script: bash count.sh}
  file: {after: parts, script: bash count_file.sh}
  order: {after: parts, script: sh do order}
`)
	d.write("rows.txt", strings.Repeat("row\n", 34))
	d.write("count.sh", `sh do "variable:$(printf %s "$parts" | tr -cd x | wc -c | tr -d ' ')"`)
	d.write("count_file.sh", `sh do "file:$(tr -cd x <"$COPPICE_INPUTS_FILE" | wc -c | tr -d ' ')"`)
	d.insertRun()
	d.serveFile()
	d.ran("file:136000 order")
	assert.Contains(t, d.column("SELECT error FROM {s}.dead_jobs"), `the result of "parts" cannot be $parts, which count.sh may read: it is longer than 64 KiB`)

	d.write("rows.txt", "a\nb\n")
	d.insertRun()
	d.serveFile()
	d.ran("file:8000 order variable:8000")
}
