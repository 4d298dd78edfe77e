package product

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync"

	"github.com/coppicehq/coppice/cmd/coppice/testdata/inprocess"
)

type object = map[string]any

// request calls the API, and decodes its response. It returns the text of a conflict or of a missing job, and stops the
// scenario after any other error.
func (s *scenario) request(method, path string, body, into any) (refusal string) {
	var text bytes.Buffer
	if body != nil {
		s.check(nil, json.NewEncoder(&text).Encode(body))
	}
	request, response := httptest.NewRequestWithContext(s.ctx(), method, "/api/v1"+path, &text), httptest.NewRecorder()
	request.Header.Set("Content-Type", "application/json")
	s.api.ServeHTTP(response, request)
	if response.Code == http.StatusConflict || response.Code == http.StatusNotFound {
		var problem struct{ Detail string }
		s.check(nil, json.Unmarshal(response.Body.Bytes(), &problem))
		refusal = "refused: " + problem.Detail
	} else if response.Code >= http.StatusMultipleChoices {
		s.check(nil, fmt.Errorf("%s %s: %s", method, path, response.Body))
	}
	if into != nil {
		s.check(nil, json.Unmarshal(response.Body.Bytes(), into))
	}
	return refusal
}

// output is the result of a command.
type output struct {
	code           int
	stdout, stderr string
}

// command runs the coppice command in this process.
func (s *scenario) command(args ...string) output {
	if s.keys == nil {
		return s.commandWithKeys("", args...)
	}
	return s.commandWithKeys(s.keys.variable(), args...)
}

func (s *scenario) commandWithKeys(keys string, args ...string) output {
	env := map[string]string{
		"COPPICE_DATABASE_URL": s.env.URL(), "COPPICE_SCHEMA": s.env.Schema(), "COPPICE_ENCRYPTION_KEYS": keys, "PATH": os.Getenv("PATH"),
	}
	out := s.runInProcess(env, args)
	s.logCommand(args, out)
	return out
}

func (s *trial) runInProcess(env map[string]string, args []string) output {
	var stdout, stderr sharedText
	code := inprocess.Run(s.ctx(), args, env, "", &stdout, &stderr)
	return output{code, stdout.String(), stderr.String()}
}

func (s *trial) logCommand(args []string, out output) {
	s.logf("coppice %s: exit code %d\n    | %s", strings.Join(args, " "), out.code,
		strings.ReplaceAll(strings.TrimSpace(out.stderr+out.stdout), "\n", "\n    | "))
}

// sharedText collects what several goroutines write.
type sharedText struct {
	mu   sync.Mutex
	text strings.Builder
}

func (w *sharedText) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.text.Write(p)
}

func (w *sharedText) String() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.text.String()
}
