//go:build unix

package cli

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestIdenticalRowsFailAOnceOnlyStepBeforeAnyRuns(t *testing.T) {
	t.Parallel()
	d := newPayroll(t, payRowsPipeline)
	d.write("people", "a,10\nb,5\na,10\n")
	d.runAndServe(triggerPayday)
	d.ran("")
	assert.Contains(t, d.column("SELECT error FROM {s}.dead_jobs"), "lines 1 and 3 of the rows are identical")
	assert.Empty(t, d.undecided(), "listing the rows pays nothing")

	d.write("people", "a,10,x\nb,5,y\na,10,z\n")
	d.runAndServe("tree rerun --yes --replace " + d.column("SELECT root_id FROM {s}.periods"))
	d.ran("a,10,x a,10,z b,5,y book")
}
