package service_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/service"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/store"
)

func TestDeclaredLimitsAndOperatorsTakeTurns(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	restart := func(declared, want store.Limit) string {
		t.Helper()
		var log logs
		svc := newService(t, service.Config{
			Pool: k.Pool(), NoReaper: true, Client: engine.ClientConfig{Logger: log.logger()}, Limits: map[string]store.Limit{"smtp": declared},
		})
		require.NoError(t, svc.Run(t.Context(), func(context.Context) error { return nil }))
		got, err := claim.LimitOf(t.Context(), pgdb.Of(k.Store), "smtp")
		require.NoError(t, err)
		require.Equal(t, want, store.Limit(got))
		return log.String()
	}
	rate := func(n float64) store.Limit { return store.Limit{MaxRunning: 3, Rate: n, Burst: n} }
	set := func(l store.Limit) { require.NoError(t, k.SetLimit(t.Context(), "smtp", l, storetest.Actor())) }

	set(store.Limit{MaxRunning: 3})
	require.Contains(t, restart(store.Limit{MaxRunning: 5, Rate: 20}, rate(20)), `to_apply="coppice limit set smtp --max 5 --rate 20 --burst 20`,
		"the lower of each field")
	require.NotContains(t, restart(store.Limit{Rate: 20}, rate(20)), "limit")

	set(rate(2))
	require.Contains(t, restart(store.Limit{Rate: 20}, rate(2)), `current="--max 3 --rate 2 --burst 2" reason="it was set outside the configuration"`)
	require.Contains(t, restart(store.Limit{Rate: 5}, rate(2)), `to_apply="coppice limit set smtp --max 3 --rate 5 --burst 5`, "a new value does not raise it")
	require.NotContains(t, restart(store.Limit{Rate: 1}, rate(1)), "limit", "a new value lowers it")
	require.NotContains(t, restart(store.Limit{Rate: 10}, rate(10)), "limit", "it is no longer the operator's")
	require.Contains(t, restart(store.Limit{Rate: 20}, rate(10)), "a later version declared a safer value")

	_, err := k.DeleteLimit(t.Context(), "smtp", storetest.Actor())
	require.NoError(t, err)
	require.Contains(t, restart(store.Limit{Rate: 10}, store.Limit{}), "current=none")
	require.NotContains(t, restart(store.Limit{Rate: 30, Burst: 10}, store.Limit{Rate: 30, Burst: 10}), "limit")
	require.Equal(t, 4, k.QueryInt(`SELECT count(*) FROM coppice.audit WHERE action = 'limit_set' AND actor = 'coppice'`))
}

func TestNewListsEveryInvalidLimit(t *testing.T) {
	t.Parallel()
	_, err := service.New(service.Config{Handlers: counting(), Limits: map[string]store.Limit{
		"": {Rate: 1}, "a": {}, "b": {MaxRunning: 1, Burst: 2}, "c": {Rate: -1},
	}})
	for _, want := range []string{`key "":`, `"a": set MaxRunning or Rate`, `"b": it has a Burst without a Rate`, `"c": rate -1 is outside`} {
		require.ErrorContains(t, err, want)
	}
}
