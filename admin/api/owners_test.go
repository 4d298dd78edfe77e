package api_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/admin/api"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

func TestCredentialsWithOneNameShareNothing(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	shop := api.Identity{Actor: "shop", Role: api.RoleAdmin, Queues: []string{"mail"}}
	secret := strings.Repeat("s", api.MinSecretLength)
	static, err := api.StaticToken(secret, shop)
	require.NoError(t, err)
	f := serveFixture(t, k, authenticateWith(api.Chain(api.NewTokens(k.Store), static)))
	call := func(token string, r *http.Request) *answer {
		r.Header.Set("Authorization", token)
		return f.send(r)
	}
	insert := func(token string) tree.ID {
		return decode[view.Insert](call(token, f.keyed("/jobs", "a", `{"kind": "task", "queue": "mail"}`))).ID
	}
	f.deadIn("mail", `{}`, "timeout")
	id, first := f.newToken(shop)
	job := insert(first)
	require.Equal(t, job, insert(first))
	var bulks []string
	for _, path := range []string{"/jobs/hold", "/dead-letters/delete"} {
		got := decode[struct{ Bulk view.Bulk }](call(first, f.request(http.MethodPost, path, object{"filter": object{"all": true}})))
		bulks = append(bulks, fmt.Sprint("/bulks/", got.Bulk.ID))
		require.Equal(t, "shop", decode[view.Bulk](f.sendWith(http.MethodGet, bulks[len(bulks)-1], "Authorization", first)).Actor)
	}
	f.revoke(id)

	_, second := f.newToken(shop)
	for _, token := range []string{second, "Bearer " + secret} {
		assert.NotEqual(t, job, insert(token))
		for _, path := range bulks {
			assert.Equal(t, http.StatusForbidden, f.sendWith(http.MethodGet, path, "Authorization", token).status, path)
		}
	}
}

func TestInvalidTokensDoNotLockOutValidOnes(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	bo, secret := api.Identity{Actor: "bo", Role: api.RoleViewer}, strings.Repeat("s", api.MinSecretLength)
	static, err := api.StaticToken(secret, bo)
	require.NoError(t, err)
	weak := api.AuthenticatorFunc(func(r *http.Request) (api.Identity, error) {
		if r.Header.Get("Authorization") != "Bearer 1234" {
			return api.Identity{}, api.ErrUnauthenticated
		}
		return bo, nil
	})
	f := serveFixture(t, k, authenticateWith(api.Chain(weak, api.Chain(api.NewTokens(k.Store), static))))
	_, stored := f.newToken(bo)
	for i := range 20 {
		f.refusal("Authorization", fmt.Sprint("Bearer ", i))
	}
	require.Equal(t, bo, f.caller("Authorization", stored))
	require.Equal(t, bo, f.caller("Authorization", "Bearer "+secret))
	for _, token := range []string{stored + "x", "Bearer 1234"} {
		f.sendWith(http.MethodGet, "/session", "Authorization", token).requireProblem(429, "too-many-requests")
	}
}
