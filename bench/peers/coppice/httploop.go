package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"

	"golang.org/x/sync/errgroup"

	"github.com/coppicehq/coppice/bench/drive"
)

const (
	httpLoops = 2
	httpBatch = 1_000
)

// httpLoop is the least that the protocol of remote workers allows. It runs handlers in turn, and expects no failure.
type httpLoop struct{ *served }

func (s httpLoop) Work(ctx context.Context, h drive.Handler) (func(context.Context) error, error) {
	workers := make([]struct{ Worker string }, httpLoops)
	for i := range workers {
		if err := s.post(ctx, "workers", map[string]any{"kinds": []string{leaf{}.Kind()}, "lease": "1h"}, &workers[i]); err != nil {
			return nil, err
		}
	}
	ctx, cancel := context.WithCancel(ctx)
	var loops errgroup.Group
	for _, w := range workers {
		loops.Go(func() error {
			if err := s.loop(ctx, "workers/"+w.Worker, h); !errors.Is(err, context.Canceled) {
				fmt.Fprintln(os.Stderr, err) // the run fails only after a minute without progress
				return err
			}
			return nil
		})
	}
	return func(context.Context) error {
		cancel()
		return loops.Wait()
	}, nil
}

// outcome is an item of a settle.
type outcome struct {
	ID      int64  `json:"id"`
	Claim   int64  `json:"claim"`
	Outcome string `json:"outcome"`
}

func (s httpLoop) loop(ctx context.Context, worker string, h drive.Handler) error {
	request := map[string]any{"limit": httpBatch, "wait": 10}
	for {
		var claimed struct {
			Cursor string
			Jobs   []struct {
				ID, Claim int64
				Args      leaf
			}
		}
		if err := s.post(ctx, worker+"/claim", request, &claimed); err != nil {
			return err
		}
		request["cursor"] = claimed.Cursor
		outcomes := make([]outcome, len(claimed.Jobs))
		for i, job := range claimed.Jobs {
			if err := h.Run(job.Args.N); err != nil {
				return err
			}
			outcomes[i] = outcome{job.ID, job.Claim, "complete"}
		}
		if err := s.settle(ctx, worker, outcomes); err != nil {
			return err
		}
	}
}

// settle sends outcomes until all are recorded.
func (s httpLoop) settle(ctx context.Context, worker string, outcomes []outcome) error {
	for len(outcomes) > 0 {
		var settled struct{ Outcomes []struct{ Status string } }
		if err := s.post(ctx, worker+"/settle", map[string]any{"outcomes": outcomes}, &settled); err != nil {
			return err
		}
		var again []outcome
		for i, o := range settled.Outcomes {
			switch o.Status {
			case "recorded":
			case "try_again":
				again = append(again, outcomes[i])
			default:
				return fmt.Errorf("settle job %d: %s", outcomes[i].ID, o.Status)
			}
		}
		outcomes = again
	}
	return nil
}

func (s httpLoop) post(ctx context.Context, path string, body, answer any) error {
	text, err := json.Marshal(body)
	if err != nil {
		return err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, s.api.URL+"/api/v1/"+path, bytes.NewReader(text))
	if err != nil {
		return err
	}
	request.Header.Set("Authorization", "Bearer "+s.api.Token)
	request.Header.Set("Content-Type", "application/json")
	request.Header.Set("Accept-Encoding", "identity") // Go would ask for gzip
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close() //nolint:errcheck // it was only read
	if text, err = io.ReadAll(response.Body); err != nil {
		return err
	}
	if response.StatusCode >= http.StatusMultipleChoices {
		return fmt.Errorf("POST %s: %s: %s", path, response.Status, text)
	}
	return json.Unmarshal(text, answer)
}
