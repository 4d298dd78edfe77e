//go:build unix

package conformance

import (
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// The context of an insert in SQL reaches the children of the job's fan-out, unless they have their own.
func traceContext(r *trial) {
	own := r.job(do("facts"))
	own.Meta = map[string]string{"traceparent": "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01"}
	root := r.job(do("fan_out", []document{r.job(do("facts")), r.jobOn(inGo, do("facts")), own})).finalizing(do("list"))
	root.Meta = map[string]string{"traceparent": "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01", "tracestate": "a=b"}
	id, err := r.insertInSQL(r.t, definition{document: string(toJSON(root))})
	require.NoError(r.t, err)
	var got []map[string]string
	for _, child := range fromJSON[family](r.result(id)).Results {
		got = append(got, fromJSON[facts](child.Result).Meta)
	}
	assert.Equal(r.t, []map[string]string{root.Meta, root.Meta, own.Meta}, got)
}
