//go:build unix

package cli

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

// talkativeKinds returns a file of kinds that repeat their args in every way that could reach an error or a reason, and their names.
func talkativeKinds(t *testing.T) (file string, names []string) {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var job struct{ Args string }
		assert.NoError(t, json.NewDecoder(r.Body).Decode(&job))
		if outcome := r.URL.Path[1:]; outcome == "refuse" {
			w.WriteHeader(http.StatusBadRequest)
		} else {
			w.Header().Set("Coppice-Outcome", outcome)
		}
		fmt.Fprint(w, job.Args)
	}))
	t.Cleanup(server.Close)
	const toOutcome = ` > "$COPPICE_OUTCOME_FILE"`
	file = "kinds:\n"
	for name, script := range map[string]string{
		"stderr":   `cat >&2; exit 1`,
		"stdout":   `cat; exit 65`,
		"killed":   `cat >&2; kill -9 $$`,
		"fatal":    `echo "fatal $(cat)"` + toOutcome,
		"not_done": `echo "not_done $(cat)"` + toOutcome,
		"skips":    `echo "skip $(cat)"` + toOutcome,
		"cancels":  `echo "cancel $(cat)"` + toOutcome,
		"silently": `cat >&2; echo cancel` + toOutcome,
		"delay":    `echo "retry $(cat)"` + toOutcome,
		"unknown":  `cat` + toOutcome,
		"children": `echo "{$(cat): 1}" > "$COPPICE_FAN_OUT_FILE"`,
	} {
		file, names = file+fmt.Sprintf("  %s: {script: '%s'}\n", name, script), append(names, name)
	}
	for _, name := range []string{"refuse", "skip", "cancel"} {
		file += fmt.Sprintf("  %s: {webhook: {url: '%s/%[1]s', secret: {env: SIGNING}}}\n", name, server.URL)
		names = append(names, name)
	}
	return file, names
}

func TestWhatTheProgramOfAnEncryptedJobSaysIsOnlyInItsLog(t *testing.T) {
	t.Parallel()
	file, kinds := talkativeKinds(t)
	d := newServedDir(t, file)
	d.env["SIGNING"] = "whsec_" + strings.Repeat("A", 32)
	work := func(queue, args string) (ids []string, printed string) {
		for _, kind := range kinds {
			ids = append(ids, d.insertDocument(fmt.Sprintf(`{"kind": %q, "queue": %q, "args": %q, "max_attempts": 1}`, kind, queue, args)))
		}
		got := d.serveFile("--queue", queue)
		return ids, got.out + got.err
	}
	endOf := func(id string) string {
		return d.text(`SELECT j::text FROM {s}.dead_jobs j WHERE id = ` + id + ` UNION ALL SELECT h::text FROM {s}.history h WHERE id = ` + id)
	}
	d.withKeys(func() {
		ids, printed := work("cards", "zqzq-card")
		assert.Empty(t, leaksIn(printed+d.dumpData()))
		for i, id := range ids {
			assert.Contains(t, endOf(id), "[see the encrypted log: coppice job logs "+id+"]", kinds[i])
			assert.Contains(t, d.run("job", "logs", id).ok(), "zqzq-card", kinds[i])
		}
	})

	ids, _ := work("mail", "no-such-address")
	assert.Contains(t, d.column(`SELECT error FROM {s}.dead_jobs WHERE kind = 'stderr'`), `exit status 1: "no-such-address"`)
	for i, id := range ids {
		assert.NotContains(t, endOf(id), "encrypted log", kinds[i])
	}
}
