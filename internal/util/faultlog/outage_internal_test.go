package faultlog

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestLateResponseIsAnOutageButASlowServerIsNotAlwaysDown(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var o Outage
		const s = time.Second
		for i, pass := range []struct{ wait, outage time.Duration }{{3 * s, 3 * s}, {s / 10, 0}, {35 * s, 45 * s}, {2 * s, 2 * s}, {0, 0}} {
			time.Sleep(10*s + pass.wait)
			o.Waited(pass.wait)
			require.Equal(t, pass.outage, o.Duration(), "pass %d", i)
			o.Record(true)
		}
	})
}
