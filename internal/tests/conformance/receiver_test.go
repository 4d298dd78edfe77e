//go:build unix

package conformance

import (
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"slices"

	standardwebhooks "github.com/standard-webhooks/standard-webhooks/libraries/go"
)

// runReceiver serves the webhook on the listener that it inherits, so that its successor has the same address.
func runReceiver([]string) error {
	listener, err := net.FileListener(os.NewFile(3, "listener"))
	if err != nil {
		return err
	}
	verifier, err := standardwebhooks.NewWebhook(webhookSecret)
	if err != nil {
		return err
	}
	return http.Serve(listener, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err = errors.Join(err, verifier.Verify(body, r.Header)); err != nil {
			http.Error(w, err.Error(), http.StatusUnauthorized)
			return
		}
		receive(w, r, body)
	}))
}

func receive(w http.ResponseWriter, r *http.Request, body []byte) {
	a := fromJSON[attempt](body)
	if a.Finalizer {
		m := fromJSON[struct {
			family
			Page struct {
				Last  bool
				State family
			}
		}](body)
		soFar := family{slices.Concat(m.Page.State.Results, m.Results), slices.Concat(m.Page.State.Dead, m.Dead)}
		if !m.Page.Last {
			w.WriteHeader(http.StatusAccepted)
			_, _ = w.Write(toJSON(soFar))
			return
		}
		a.family = func() (family, error) { return soFar, nil }
	}
	outcome, err := a.run(r.Context())
	if err != nil {
		outcome = do("retry", err.Error())
	}
	switch outcome.Do {
	case "retry":
		http.Error(w, fromJSON[string](outcome.Value), http.StatusServiceUnavailable)
	case "fatal":
		http.Error(w, fromJSON[string](outcome.Value), http.StatusUnprocessableEntity)
	case "snooze":
		w.Header().Set("Coppice-Outcome", outcome.Do)
		w.Header().Set("Retry-After", string(outcome.Value))
	case "skip", "not_done":
		w.Header().Set("Coppice-Outcome", outcome.Do)
		_, _ = io.WriteString(w, fromJSON[string](outcome.Value))
	default:
		w.Header().Set("Coppice-Outcome", outcome.Do)
		_, _ = w.Write(outcome.Value)
	}
}
