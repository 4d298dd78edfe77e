package service_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/service"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/reaper"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

const oneWeek = 7 * 24 * time.Hour

// restartWith starts and stops a service that declares the retention of the default queue, and returns its log.
func restartWith(t *testing.T, k *storetest.Fixture, r service.Retention) string {
	t.Helper()
	var log logs
	svc := newService(t, service.Config{
		Pool: k.Pool(), NoReaper: true, Client: engine.ClientConfig{Logger: log.logger()},
		Retention: map[string]service.Retention{tree.DefaultQueue: r},
	})
	require.NoError(t, svc.Run(t.Context(), func(context.Context) error { return nil }))
	return log.String()
}

func TestRestartKeepsTheRetentionThatAnOperatorExtended(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	k.InsertDead(k.Worker(), 1)
	k.AgeDead("10 days")
	r, err := reaper.New(k.Store, reaper.Config{})
	require.NoError(t, err)
	left := func() int {
		require.NoError(t, r.Pass(t.Context()))
		return k.QueryInt(`SELECT count(*) FROM coppice.dead_jobs`)
	}
	require.NotContains(t, restartWith(t, k, service.Retention{Dead: oneWeek}), "current retention")
	k.MustSetDeadRetention(tree.DefaultQueue, 10*oneWeek)
	require.Contains(t, restartWith(t, k, service.Retention{Dead: oneWeek}),
		`current="--dead 70d" reason="it was set outside the configuration" to_apply="coppice queue retention default --dead 7d --schema coppice"`)
	require.Equal(t, 1, left())

	require.Contains(t, restartWith(t, k, service.Retention{Dead: oneWeek / 7}), `current="--dead 70d"`, "a new value does not shorten it")
	require.Equal(t, 1, left())

	require.NotContains(t, restartWith(t, k, service.Retention{Dead: 20 * oneWeek}), "current retention")
	require.Contains(t, restartWith(t, k, service.Retention{Dead: oneWeek}), "a later version declared a safer value")
	require.Equal(t, 1, left())

	restartWith(t, k, service.Retention{Dead: time.Hour})
	require.Zero(t, left())
	require.Equal(t, 3, k.QueryInt(`SELECT count(*) FROM coppice.audit WHERE action = 'dead_retention' AND actor = 'coppice'`))
}

func TestEachSettingOfARetentionIsDeclaredOnItsOwn(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	stored := func(r service.Retention) storetype.Retention {
		restartWith(t, k, r)
		got, err := k.Retention(t.Context(), tree.DefaultQueue)
		require.NoError(t, err)
		return got
	}
	k.MustSetDeadRetention(tree.DefaultQueue, oneWeek)
	_, err := dlq.New(k.Store).KeepForEver(t.Context(), storetest.Actor(), tree.DefaultQueue)
	require.NoError(t, err)
	want := storetype.Retention{DeadFloor: new(time.Hour), History: new(time.Duration), Archive: true}
	require.Equal(t, want, stored(service.Retention{Dead: oneWeek, DeadFloor: time.Hour, History: service.NoHistory, Archive: true}),
		"an operator chose forever before the first declaration")

	k.MustSetDeadRetention(tree.DefaultQueue, oneWeek) // as the warning suggests
	want.Dead = new(2 * oneWeek)
	require.Equal(t, want, stored(service.Retention{Dead: 2*oneWeek + time.Nanosecond}), "removed declarations change nothing")
	want.Dead = nil
	require.Equal(t, want, stored(service.Retention{Dead: service.Forever}))
}

func TestNewListsEveryInvalidRetention(t *testing.T) {
	t.Parallel()
	_, err := service.New(service.Config{Handlers: counting(), Retention: map[string]service.Retention{
		"": {}, "a": {Dead: 30, History: service.Forever}, "b": {Dead: time.Hour, DeadFloor: oneWeek}, "c": {Dead: service.NoHistory},
	}})
	for _, want := range []string{`queue "":`, `"a": Dead 30ns is outside`, `"a": History`, `shorter than DeadFloor`, `"c": Dead`} {
		require.ErrorContains(t, err, want)
	}
}
