package api_test

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/admin/api"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
)

func TestAnEventStreamLastsAsLongAsItsCredentials(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	signed, err := api.SignedRequests(f.Store, signingKey("new"))
	require.NoError(t, err)
	chain, accepted := api.Chain(signed, api.NewTokens(f.Store)), make(chan struct{}, 1)
	handler, err := api.New(api.Config{
		Store: f.Store, Context: t.Context(),
		Authenticator: api.AuthenticatorFunc(func(r *http.Request) (api.Identity, error) {
			identity, err := chain.Authenticate(r)
			if err == nil {
				select {
				case accepted <- struct{}{}:
				default:
				}
			}
			return identity, err
		}),
	})
	require.NoError(t, err)
	api.SetRecheckInterval(handler, 5*time.Millisecond)
	f.server = httptest.NewServer(http.StripPrefix(prefix, handler))
	t.Cleanup(f.server.Close)
	ctx, cancel := context.WithTimeout(t.Context(), storetest.Timeout)
	defer cancel()

	// listen opens a stream, and waits until its credentials have been accepted several times.
	listen := func(authenticate func(*http.Request)) io.ReadCloser {
		r := f.request(http.MethodGet, "/events", nil).WithContext(ctx)
		authenticate(r)
		response, err := f.server.Client().Do(r)
		require.NoError(t, err)
		require.Equal(t, http.StatusOK, response.StatusCode)
		for range 4 {
			select {
			case <-accepted:
			case <-ctx.Done():
				t.Fatal("the credentials were not accepted again")
			}
		}
		return response.Body
	}
	for _, header := range []string{"Authorization", "Cookie"} {
		id, value := f.newToken(api.Identity{Actor: "bo", Role: api.RoleViewer})
		if header == "Cookie" {
			value = f.signIn(value)
		}
		stream := listen(func(r *http.Request) { r.Header.Set(header, value) })
		f.revoke(id)
		_, err = io.Copy(io.Discard, stream)
		require.NoError(t, err, "the server ends the stream")
		require.NoError(t, stream.Close())
	}
	require.NoError(t, listen(func(r *http.Request) { require.NoError(t, signerOf("new").Sign(r)) }).Close(), "a recheck is no replay")
}
