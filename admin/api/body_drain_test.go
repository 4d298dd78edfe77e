package api_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

// slowLink is a connection that delivers a fixed number of bytes before each read deadline.
type slowLink struct {
	*httptest.ResponseRecorder
	body              *strings.Reader
	perDeadline, left int
}

func (l *slowLink) SetReadDeadline(time.Time) error {
	l.left = l.perDeadline
	return nil
}

func (l *slowLink) Read(p []byte) (int, error) {
	if l.left == 0 {
		return 0, os.ErrDeadlineExceeded
	}
	n, err := l.body.Read(p[:min(len(p), l.left)])
	l.left -= n
	return n, err
}

func TestARefusedBodyIsReadToItsEndUnlessItStalls(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	for perDeadline, toItsEnd := range map[int]bool{1 << 20: true, 200 << 10: false} {
		link := &slowLink{ResponseRecorder: httptest.NewRecorder(), body: strings.NewReader(strings.Repeat("[", 4<<20)), perDeadline: perDeadline}
		r := f.request(http.MethodPost, "/trees", "")
		r.Body, r.ContentLength = io.NopCloser(link), link.body.Size()
		http.StripPrefix(prefix, f.handler).ServeHTTP(link, r)
		assert.Equal(t, http.StatusUnprocessableEntity, link.Code)
		assert.Equal(t, toItsEnd, link.body.Len() == 0, "%d bytes are left", link.body.Len())
	}
}
