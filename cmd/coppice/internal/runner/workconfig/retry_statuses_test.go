package workconfig

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/cmd/coppice/internal/runner"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/enginetest"
	"github.com/coppicehq/coppice/tree"
)

type respondWith int

func (respondWith) Kind() string { return "hook" }

func TestASettingChoosesTheStatusesThatRetry(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var job struct{ Args int }
		assert.NoError(t, json.NewDecoder(r.Body).Decode(&job))
		w.WriteHeader(job.Args)
	}))
	defer server.Close()
	load := func(setting string) (*Config, error) {
		return loadWebhook(t, "webhook: {url: {env: URL}, secret: {env: SECRET}, retry_statuses: "+setting+"}", server.URL)
	}
	for setting, want := range map[string][]int{"null": {429, 503}, "[404, 5XX]": {404, 503}, "4xx": {400, 404, 429}, "[]": nil} {
		config, err := load(setting)
		require.NoError(t, err)
		handlers := engine.NewRegistry()
		require.NoError(t, runner.Register(handlers, "hook", config.Kinds[0].Webhook))
		var retried []int
		for _, status := range []int{200, 400, 404, 429, 503} {
			if enginetest.Call(t, handlers, tree.New(respondWith(status)), enginetest.Input{}).Status == engine.StatusRetrying {
				retried = append(retried, status)
			}
		}
		assert.Equal(t, want, retried, setting)
	}
	for _, setting := range []string{"200", "[600]", "40x", `"404, 500"`} {
		_, err := load(setting)
		assert.ErrorContains(t, err, "is not a status from 300 to 599", setting)
	}
}
