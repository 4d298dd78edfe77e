package api_test

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/jackc/puddle/v2"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/admin/api"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
)

func TestAnOutageIsNotLoggedForEveryRequest(t *testing.T) {
	t.Parallel()
	var log strings.Builder
	st := storetest.New(t).Store
	handler, err := api.New(api.Config{
		Store: st, Context: t.Context(), Logger: slog.New(slog.NewTextHandler(&log, nil)),
		Authenticator: api.AuthenticatorFunc(func(*http.Request) (api.Identity, error) { return api.Identity{}, puddle.ErrClosedPool }),
	})
	require.NoError(t, err)
	for range 5 {
		w := httptest.NewRecorder()
		handler.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/api/v1/queues", nil))
		require.Equal(t, http.StatusServiceUnavailable, w.Code)
	}
	require.Equal(t, 1, strings.Count(log.String(), "cannot check credentials"), log.String())
}
