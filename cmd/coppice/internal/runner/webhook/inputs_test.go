package webhook

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/enginetest"
)

func TestInputsAreBoundedAndPartOfTheID(t *testing.T) {
	t.Parallel()
	r := newReceiver(t, Config{MaxResultsBytes: 10}, func(http.ResponseWriter, *http.Request, received) {})
	large := r.call(t, enginetest.Input{Inputs: map[string]any{"a": "too large"}})
	require.Equal(t, engine.StatusDead, large.Status)
	require.ErrorContains(t, large.Err, "max_results_bytes")
	require.Empty(t, r.got())

	first, _ := (&message{Inputs: []byte(`{"a":1}`)}).id()
	second, _ := (&message{Inputs: []byte(`{"a":2}`)}).id()
	require.NotEqual(t, first, second)
}
