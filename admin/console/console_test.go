package console_test

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/coppicehq/coppice/admin/console"
)

func request(h http.Handler, method, target string, header ...string) *httptest.ResponseRecorder {
	r := httptest.NewRequest(method, target, nil)
	for i := 0; i < len(header); i += 2 {
		r.Header.Set(header[i], header[i+1])
	}
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r)
	return w
}

func TestHandlerServesItsFilesUnderAnyPrefix(t *testing.T) {
	t.Parallel()
	h := console.Handler()
	for _, handler := range []http.Handler{h, http.StripPrefix("/a/b", h), http.StripPrefix("/a/b/", h)} {
		for name, contentType := range map[string]string{"": "text/html", "console.js": "text/javascript", "console.css": "text/css"} {
			got := request(handler, http.MethodGet, "/a/b/"+name)
			assert.Equal(t, http.StatusOK, got.Code, name)
			assert.Contains(t, got.Header().Get("Content-Type"), contentType)
			assert.Contains(t, got.Header().Get("Content-Security-Policy"), "default-src 'none'")
			assert.NotContains(t, got.Header().Get("Content-Security-Policy"), "unsafe")
		}
	}
}

func TestHandlerAddsTheSlashAfterAStrippedPrefix(t *testing.T) {
	t.Parallel()
	got := request(http.StripPrefix("/a/b", console.Handler()), http.MethodGet, "/a/b")
	assert.Equal(t, http.StatusTemporaryRedirect, got.Code)
	assert.Equal(t, "./b/", got.Header().Get("Location"))
}

func TestHandlerRefusesOtherPathsAndMethods(t *testing.T) {
	t.Parallel()
	h := console.Handler()
	assert.Equal(t, http.StatusNotFound, request(h, http.MethodGet, "/console.go").Code)
	assert.Equal(t, http.StatusMethodNotAllowed, request(h, http.MethodPost, "/").Code)
}

func TestHandlerLetsBrowsersRevalidate(t *testing.T) {
	t.Parallel()
	h := console.Handler()
	etag := request(h, http.MethodGet, "/console.js").Header().Get("ETag")
	assert.Equal(t, http.StatusNotModified, request(h, http.MethodGet, "/console.js", "If-None-Match", etag).Code)
	assert.Equal(t, http.StatusOK, request(h, http.MethodGet, "/icon.svg", "If-None-Match", etag).Code)
}
