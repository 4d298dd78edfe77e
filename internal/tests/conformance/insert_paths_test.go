//go:build unix

package conformance

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/tree"
)

// inserter inserts a definition. It returns an error for a refusal, and fails the test if anything else goes wrong.
type inserter func(t *testing.T, d definition) (tree.ID, error)

func (c *cluster) inserter(t *testing.T, p path) inserter {
	t.Helper()
	switch p {
	case inGo:
		return c.insertInGo
	case inSQL:
		return c.insertInSQL
	case cliJSON:
		return c.insertWithJSON
	case cliYAML:
		return c.insertWithYAML
	case httpAPI:
		c.serve(t, 1)
		return c.insertWithHTTP
	}
	c.serve(t, 1)
	return c.startClient(t, p)
}

func (c *cluster) insertInGo(t *testing.T, d definition) (tree.ID, error) {
	t.Helper()
	receipt, err := c.client.Insert(t.Context(), d.node)
	return receipt.ID, err
}

// decodeExactly reports whether a document has only the fields of into, with their types.
func decodeExactly(document string, into any) bool {
	decoder := json.NewDecoder(strings.NewReader(document))
	decoder.DisallowUnknownFields()
	return decoder.Decode(into) == nil
}

// insertInSQL uses insert_job for a job with the common options, and insert_tree for the rest.
func (c *cluster) insertInSQL(t *testing.T, d definition) (id tree.ID, err error) {
	t.Helper()
	var job struct {
		Kind, Queue, Group, Limit *string
		Args                      json.RawMessage
		Priority                  *int32
		Tags                      []string
		MaxAttempts               *int32  `json:"max_attempts"`
		DedupKey                  *string `json:"dedup_key"`
		OnDuplicate               *string `json:"on_duplicate"`
	}
	sql, args := `SELECT coppice.insert_tree($1::text::json)`, []any{d.document}
	if decodeExactly(d.document, &job) {
		sql = `SELECT coppice.insert_job(kind => $1, args => nullif($2, '')::json, queue => $3, "group" => $4, "limit" => $5,
			priority => $6, tags => $7, max_attempts => $8, dedup_key => $9, on_duplicate => $10)`
		args = []any{
			job.Kind, string(job.Args), job.Queue, job.Group, job.Limit, job.Priority, job.Tags, job.MaxAttempts, job.DedupKey, job.OnDuplicate,
		}
	}
	if err = c.db.Pool.QueryRow(t.Context(), sql, args...).Scan(&id); err != nil {
		refusal, ok := errors.AsType[*pgconn.PgError](err)
		require.True(t, ok && regexp.MustCompile(`^2[23]`).MatchString(refusal.Code), "not a data or constraint error: %v", err)
	}
	return id, err
}

// insertWithJSON uses "job insert" for a kind with args that fit on a command line, and "tree insert" for the rest.
func (c *cluster) insertWithJSON(t *testing.T, d definition) (tree.ID, error) {
	t.Helper()
	var job struct {
		Kind string
		Args json.RawMessage
	}
	if decodeExactly(d.document, &job) && job.Args != nil && len(d.document) < 100<<10 {
		return c.insertWithCommand(t, "job", "insert", "--kind", job.Kind, "--args", string(job.Args))
	}
	return c.insertWithCommand(t, "tree", "insert", writeFile(t, "tree.json", []byte(d.document)))
}

func (c *cluster) insertWithYAML(t *testing.T, d definition) (tree.ID, error) {
	t.Helper()
	return c.insertWithCommand(t, "tree", "insert", writeFile(t, "tree.yaml", []byte(toYAML(t, []byte(d.document), "")+"\n")))
}

func (c *cluster) insertWithCommand(t *testing.T, args ...string) (tree.ID, error) {
	t.Helper()
	out, err := c.tryCoppice(args...)
	if err != nil {
		require.Regexp(t, `^exit status [12]: `, err.Error())
		require.NotContains(t, err.Error(), "goroutine ")
		return 0, err
	}
	return fromJSON[tree.ID]([]byte(out)), nil
}

var (
	plainWord = regexp.MustCompile(`^"[a-z_]{6,}"$`)
	// notPrintable matches what JSON may have unescaped, and YAML may not.
	notPrintable = regexp.MustCompile(`[\x7f-\x9f\x{2028}\x{2029}\x{feff}\x{fffe}\x{ffff}]`)
)

// toYAML rewrites JSON in block style. Its numbers and escapes stay as they are.
func toYAML(t *testing.T, value []byte, indent string) string {
	t.Helper()
	text := string(value)
	switch {
	case plainWord.MatchString(text):
		return strings.Trim(text, `"`)
	case text == "{}", text == "[]", text[0] != '{' && text[0] != '[':
		return notPrintable.ReplaceAllStringFunc(text, func(s string) string { return fmt.Sprintf(`\u%04x`, []rune(s)[0]) })
	}
	decoder := json.NewDecoder(bytes.NewReader(value))
	open, _ := decoder.Token()
	var out strings.Builder
	for decoder.More() {
		label := "-"
		if open == json.Delim('{') {
			name, _ := decoder.Token()
			label = toYAML(t, toJSON(name), "") + ":"
		}
		var element json.RawMessage
		require.NoError(t, decoder.Decode(&element))
		out.WriteString("\n" + indent + label + " " + toYAML(t, element, indent+"  "))
	}
	return out.String()
}

func (c *cluster) insertWithHTTP(t *testing.T, d definition) (tree.ID, error) {
	t.Helper()
	route := "/api/v1/jobs"
	if fields := fromJSON[map[string]json.RawMessage]([]byte(d.document)); fields["children"] != nil || fields["open"] != nil {
		route = "/api/v1/trees"
	}
	request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, c.api.url+route, strings.NewReader(d.document))
	require.NoError(t, err)
	request.Header, request.Close = http.Header{"Authorization": {"Bearer " + c.token}, "Content-Type": {"application/json"}}, true
	response, err := new(http.Transport).RoundTrip(request)
	require.NoError(t, err)
	body, err := io.ReadAll(response.Body)
	require.NoError(t, errors.Join(err, response.Body.Close()))
	require.Less(t, response.StatusCode, http.StatusInternalServerError, "%s", body)
	if response.StatusCode >= http.StatusMultipleChoices {
		return 0, errors.New(strconv.Itoa(response.StatusCode) + " " + string(body))
	}
	return fromJSON[struct{ ID tree.ID }](body).ID, nil
}

// startClient starts a client's program, which answers each line of its input on descriptor 3.
func (c *cluster) startClient(t *testing.T, p path) inserter {
	t.Helper()
	cmd := c.remote(t, p, "insert")
	documents, err := cmd.StdinPipe()
	require.NoError(t, err)
	answers, theirs, err := os.Pipe()
	require.NoError(t, err)
	t.Cleanup(func() { _ = answers.Close() })
	cmd.ExtraFiles = []*os.File{theirs}
	start(t, cmd)
	require.NoError(t, theirs.Close())
	decoder := json.NewDecoder(answers)
	return func(t *testing.T, d definition) (tree.ID, error) {
		t.Helper()
		// As a JSON string, which has no character that could end a line.
		_, err := documents.Write(append(toJSON(d.document), '\n'))
		require.NoError(t, err)
		var answer struct {
			ID      tree.ID
			Refusal string
		}
		require.NoError(t, decoder.Decode(&answer))
		if answer.Refusal != "" {
			return 0, errors.New(answer.Refusal)
		}
		return answer.ID, nil
	}
}
