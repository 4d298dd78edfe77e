package product

import (
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/admin/api"
	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/enginetest"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

const (
	localQueue  = tree.DefaultQueue
	remoteQueue = "remote"
)

// Time is skipped in whole hours, and these end far from one, so the real time that passes decides nothing.
const (
	retryDelay = 13 * time.Minute
	retention  = 8 * time.Minute
	timeout    = 100 * time.Minute // of signals and deadlines
)

// system is an installation of Coppice, which runs one scenario after another.
type system struct {
	variant
	env     *enginetest.Env
	client  *engine.Client
	store   *store.Store
	letters *dlq.Letters
	api     http.Handler
	keys    *rotatingKeys // nil without encryption
	archive archive
	current *scenario
}

// variant is how a system is set up.
type variant struct{ encrypted, batched bool }

func newSystem(t *testing.T, url string, v variant) *system {
	t.Helper()
	sys, handlers, quiet := &system{variant: v}, engine.NewRegistry(), slog.New(slog.DiscardHandler)
	config := enginetest.Config{
		DatabaseURL: url,
		Client:      engine.ClientConfig{Logger: quiet},
		Worker:      engine.WorkerConfig{Queues: map[string]engine.QueueConfig{localQueue: {}}},
	}
	config.Reaper.Archiver = &sys.archive
	if v.encrypted {
		sys.keys = &rotatingKeys{}
		require.NoError(t, sys.keys.use(0))
		config.Client.Codec = sys.keys
	}
	sys.registerTasks(handlers, v.batched)
	sys.registerPipelines(handlers)
	sys.env = enginetest.New(t, handlers, config)
	sys.client = sys.env.Client()
	sys.store = sys.client.Store()
	sys.letters = dlq.New(sys.store)

	var err error
	sys.api, err = api.New(api.Config{
		Store: sys.store, Context: t.Context(), Logger: quiet,
		Authenticator: api.AuthenticatorFunc(func(r *http.Request) (api.Identity, error) {
			if !strings.Contains(r.URL.Path, "/workers") {
				return api.Identity{Actor: operator().Actor, Role: api.RoleAdmin}, nil
			}
			return api.Identity{Actor: "remote", Role: api.RoleWorker}, nil
		}),
	})
	require.NoError(t, err)
	return sys
}

func operator() store.By { return store.By{Actor: "operator"} }

// decider is the operator, with the reason that a dismissal requires.
func decider() store.By { return store.By{Actor: operator().Actor, Reason: "decided"} }
