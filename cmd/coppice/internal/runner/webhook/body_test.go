package webhook

import (
	"bytes"
	"compress/zlib"
	"io"
	"net/http"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/enginetest"
)

func TestEverySuccessCompletes(t *testing.T) {
	t.Parallel()
	var buffer bytes.Buffer
	w := zlib.NewWriter(&buffer)
	_, _ = io.WriteString(w, "[1]")
	_ = w.Close()
	deflated := buffer.String()
	const coded, typed = "200 OK\r\nContent-Encoding: ", "200 OK\r\nContent-Type: "
	for name, c := range map[string]struct{ head, body, want string }{
		"204 with gzip":    {"204 No Content\r\nContent-Encoding: gzip", "", ""},
		"205 as JSON":      {"205 Reset Content\r\nContent-Type: application/json", "", ""},
		"no length":        {coded + "gzip\r\nContent-Length: 0", "", ""},
		"no chunks":        {coded + "br\r\nTransfer-Encoding: chunked", "0\r\n\r\n", ""},
		"gzip of nothing":  {coded + "gzip\r\nContent-Type: application/json", gzipped(""), ""},
		"x-gzip":           {coded + "X-Gzip", gzipped("[1]"), "[1]"},
		"deflate":          {coded + "deflate", deflated, "[1]"},
		"bare deflate":     {coded + "deflate", deflated[2 : len(deflated)-4], "[1]"},
		"several codings":  {coded + "deflate, identity\r\nContent-Encoding: gzip", gzipped(deflated), "[1]"},
		"not a coding":     {coded + "UTF-8", "[1]", "[1]"},
		"early hints":      {"103 Early Hints\r\n\r\nHTTP/1.1 200 OK", "[1]", "[1]"},
		"byte order mark":  {typed + "application/json", "\ufeff[1]", "[1]"},
		"Latin-1":          {typed + "text/plain; charset=ISO-8859-1", "Zo\xeb", `"Zoë"`},
		"UTF-8 as Latin-1": {typed + "text/plain; charset=ISO-8859-1", "Zoë", `"ZoÃ«"`},
		"mark and charset": {typed + "text/plain; charset=ISO-8859-1", "\ufeffZoë", `"Zoë"`},
		"not its charset":  {typed + "image/gif; charset=ISO-8859-1", "\x81", `"data:image/gif;base64,gQ=="`},
		"UTF-16":           {typed + "application/json; charset=utf-16", "\xff\xfe[\x001\x00]\x00", "[1]"},
		"binary":           {typed + "image/gif", "GIF\x00\xff\x01", `"data:image/gif;base64,R0lGAP8B"`},
	} {
		a := newReceiver(t, Config{}, func(w http.ResponseWriter, _ *http.Request, _ received) {
			conn, _ := writeRaw(w, "HTTP/1.1 "+c.head+"\r\n\r\n"+c.body)
			_ = conn.Close()
		}).call(t, enginetest.Input{})
		if assert.Equal(t, engine.StatusCompleted, a.Status, "%s: %s", name, a.Message) {
			assert.Equal(t, c.want, string(a.Result), name)
		}
	}
}

func TestAnErrorQuotesACompressedBody(t *testing.T) {
	t.Parallel()
	a := replying(t, 400, gzipped("no such user"), "Content-Encoding", "gzip").call(t, enginetest.Input{})
	assert.Contains(t, a.Message, "no such user")
}
