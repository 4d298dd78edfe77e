package api_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/admin/api"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
)

// BenchmarkRemoteWorker runs no-op jobs with a stored token, one claim and one settle in flight. Use -benchtime 40000x.
func BenchmarkRemoteWorker(b *testing.B) {
	for _, limit := range []int{100, 1000} {
		b.Run(fmt.Sprint("batch=", limit), func(b *testing.B) {
			k := storetest.New(b)
			tokens := api.NewTokens(k.Store)
			_, token, err := tokens.Create(b.Context(), storetest.Actor(), api.Identity{Actor: "bench", Role: api.RoleWorker}, 0)
			require.NoError(b, err)
			handler, err := api.New(api.Config{Store: k.Store, Authenticator: tokens, Context: b.Context()})
			require.NoError(b, err)
			server := httptest.NewServer(handler)
			defer server.Close()
			post := func(path string, body, answer any) error {
				data, _ := json.Marshal(body)
				r, _ := http.NewRequestWithContext(b.Context(), http.MethodPost, server.URL+"/api/v1/workers"+path, bytes.NewReader(data))
				r.Header = http.Header{"Authorization": {"Bearer " + token}, "Content-Type": {"application/json"}}
				response, err := server.Client().Do(r)
				if err != nil {
					return err
				}
				defer func() { _ = response.Body.Close() }()
				if response.StatusCode != http.StatusOK {
					return fmt.Errorf("%s: %s", path, response.Status)
				}
				return json.NewDecoder(response.Body).Decode(answer)
			}
			var w view.Registration
			require.NoError(b, post("", object{"kinds": []string{"task"}, "lease": "1h"}, &w))
			k.MustInsert(storetest.Tasks(b.N)...)
			type item struct {
				view.ClaimRef
				Outcome string `json:"outcome"`
			}
			batches := make(chan []item, 1)
			b.ResetTimer()
			storetest.Concurrently(b, 2, func(i int) (err error) {
				if i == 1 {
					for batch := range batches {
						if err == nil {
							err = post("/"+w.Worker+"/settle", object{"outcomes": batch}, new(view.Settled))
						}
					}
					return err
				}
				defer close(batches)
				var got view.Claimed
				for n := 0; n < b.N && err == nil; n += len(got.Jobs) {
					err = post("/"+w.Worker+"/claim", object{"cursor": got.Cursor, "limit": limit, "wait": 1}, &got)
					batch := make([]item, len(got.Jobs))
					for i, job := range got.Jobs {
						batch[i] = item{view.ClaimRef{ID: job.ID, Claim: job.Claim}, "complete"}
					}
					batches <- batch
				}
				return err
			})
			b.StopTimer()
			b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "jobs/s")
			require.Equal(b, b.N, k.QueryInt(`SELECT count(*) FROM coppice.history`))
		})
	}
}
