package enginetest_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine/enginetest"
	"github.com/coppicehq/coppice/engine/service"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func TestEnvHasTheLimitsAndRetentionOfAService(t *testing.T) {
	t.Parallel()
	config := enginetest.ConfigOf(service.Config{
		Limits:    map[string]store.Limit{"smtp": {Rate: 1.0 / 3600}},
		Retention: map[string]service.Retention{tree.DefaultQueue: {Dead: time.Hour}},
	})
	inTx := config
	inTx.Tx = beginTx(t, enginetest.New(t, nil, enginetest.Config{}).Pool())
	for _, env := range []*enginetest.Env{enginetest.New(t, handlers(), config), enginetest.New(t, handlers(), inTx)} {
		for range 2 {
			env.Insert(t, tree.New(Mail{To: "ann"}, tree.Limit("smtp")))
			env.Insert(t, tree.New(Mail{To: "bob"}, tree.Limit("smtp")))
			env.RunFor(t, time.Minute)
			require.Len(t, env.Attempts(), 1)
			kept, err := env.Client().Store().Retention(t.Context(), tree.DefaultQueue)
			require.NoError(t, err)
			require.Equal(t, new(time.Hour), kept.Dead)
			env.Reset(t)
		}
	}
	config.Limits["smtp"] = store.Limit{}
	require.Contains(t, failure(t, func(t testing.TB) { enginetest.New(t, nil, config) }), "set MaxRunning or Rate")
}
