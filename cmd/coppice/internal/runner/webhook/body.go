package webhook

import (
	"bufio"
	"bytes"
	"cmp"
	"compress/flate"
	"compress/gzip"
	"compress/zlib"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"errors"
	"io"
	"mime"
	"net/http"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/input/charset"
	"github.com/coppicehq/coppice/internal/util/bounded"
)

// maxCodings limits the layers of compression, each of which needs its own buffers.
const maxCodings = 4

var errCoding = errors.New("only gzip and deflate are supported")

// readBody returns a body without its compression. It converts text to UTF-8 by its byte order mark or its charset. With an error, it
// returns what it has read. Errors: [*bounded.Error], errCoding, and those of a body that is cut short.
func readBody(response *http.Response, limit int64) ([]byte, error) {
	body := bufio.NewReader(response.Body)
	if _, err := body.Peek(1); errors.Is(err, io.EOF) { // middleware labels even an empty body as compressed
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	codings := codingsOf(response)
	if len(codings) > maxCodings {
		return nil, errCoding
	}
	for _, coding := range slices.Backward(codings) {
		// Compressed data may go on forever without yielding a byte.
		inner, err := decompress(bufio.NewReader(bounded.NewReader(body, bounded.Limits{Bytes: 2 * limit})), coding)
		if err != nil {
			return nil, err
		}
		body = bufio.NewReader(inner)
	}
	data, err := bounded.ReadAll(body, bounded.Limits{Bytes: limit})
	if err != nil {
		return data, err
	}
	_, name := contentType(response)
	table, _, _ := charset.Lookup(name) // an unknown one counts as none
	if text, err := input.DecodeBytes(data, table); err == nil && isText(text) {
		return text, nil
	}
	return data, nil
}

// codingsOf returns the compressions of a body. Like a browser, it ignores other words, such as "identity" and "UTF-8".
func codingsOf(response *http.Response) (codings []string) {
	for word := range strings.SplitSeq(strings.Join(response.Header.Values("Content-Encoding"), ","), ",") {
		coding := strings.TrimPrefix(strings.ToLower(strings.TrimSpace(word)), "x-")
		if slices.Contains([]string{"gzip", "deflate", "br", "zstd", "compress"}, coding) {
			codings = append(codings, coding)
		}
	}
	return codings
}

func decompress(body *bufio.Reader, coding string) (io.Reader, error) {
	switch coding {
	case "gzip":
		return gzip.NewReader(body)
	case "deflate":
		if head, _ := body.Peek(2); len(head) == 2 && head[0]&0xf == 8 && binary.BigEndian.Uint16(head)%31 == 0 {
			return zlib.NewReader(body)
		}
		return flate.NewReader(body), nil // some servers omit the header of RFC 1950
	}
	return nil, errCoding
}

func contentType(response *http.Response) (media, encoding string) {
	media, parameters, _ := mime.ParseMediaType(response.Header.Get("Content-Type"))
	return media, parameters["charset"]
}

func isJSON(media string) bool {
	return media == "application/json" || strings.HasSuffix(media, "+json")
}

func isText(data []byte) bool { return utf8.Valid(data) && bytes.IndexByte(data, 0) < 0 }

// output returns the body as text. One that is not text, and does not claim to be JSON, becomes a data URL.
func (r *reply) output() []byte {
	if len(r.body) == 0 || isText(r.body) && !r.opaque || isJSON(r.media) {
		return r.body
	}
	return base64.StdEncoding.AppendEncode([]byte("data:"+cmp.Or(r.media, "application/octet-stream")+";base64,"), r.body)
}

// looksCut reports whether a body that ends only by the connection closing should be JSON and is not. HTTP cannot tell
// the end of such a body from a crash of the server.
func looksCut(response *http.Response, r *reply) bool {
	decompressed := r.body != nil && len(codingsOf(response)) > 0 // which finds the end by itself
	if response.ContentLength >= 0 || len(response.TransferEncoding) > 0 || decompressed || r.status == http.StatusResetContent {
		return false
	}
	return (isJSON(r.media) || r.outcome == outcomeFanOut) && !json.Valid(r.body)
}
