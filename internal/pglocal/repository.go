package pglocal

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"
)

// MirrorEnv names the environment variable with the URL of a Maven repository to use instead of Maven Central.
const MirrorEnv = "COPPICE_POSTGRES_MIRROR"

const mavenCentral = "https://repo1.maven.org/maven2"

const (
	maxChecksumBytes = 4 << 10
	maxRedirects     = 10
)

// repository is a Maven repository that publishes PostgreSQL's binaries.
type repository struct {
	url      string
	timeout  time.Duration // for a file and its checksum together
	idle     time.Duration // without receiving any data
	maxBytes int64         // of a file
}

// newRepository returns the repository at a mirror's URL. Empty means Maven Central.
func newRepository(mirror string) repository {
	return repository{
		url:     cmp.Or(strings.TrimSpace(mirror), mavenCentral),
		timeout: 15 * time.Minute, idle: 30 * time.Second, maxBytes: 512 << 20,
	}
}

// download saves the repository's file at path as target, and verifies it against the published checksum.
func (r repository) download(ctx context.Context, path, target string) error {
	base, err := url.Parse(r.url)
	if err != nil || base.Host == "" || base.Scheme != "https" && base.Scheme != "http" {
		// The value is not shown because it may contain a password.
		return fmt.Errorf("invalid %s: expected the http or https URL of a Maven repository", MirrorEnv)
	}
	ctx, cancel := context.WithTimeoutCause(ctx, r.timeout, fmt.Errorf("not finished after %s", r.timeout))
	defer cancel()
	want, err := r.checksum(ctx, base.JoinPath(path+".sha256")) //nolint:gosec // the path is made of constants
	if err != nil {
		return err
	}
	file, err := os.Create(target)
	if err != nil {
		return err
	}
	source, hash := base.JoinPath(path), sha256.New() //nolint:gosec // the same
	if err := errors.Join(r.get(ctx, source, io.MultiWriter(file, hash), r.maxBytes), file.Close()); err != nil {
		return fmt.Errorf("download %s: %w", source.Redacted(), err)
	}
	if got := hash.Sum(nil); !bytes.Equal(got, want) {
		return fmt.Errorf("checksum mismatch for %s: expected SHA-256 %x, got %x", source.Redacted(), want, got)
	}
	return nil
}

// checksum reads a SHA-256 sum, which may be followed by a file name as in the output of sha256sum.
func (r repository) checksum(ctx context.Context, source *url.URL) ([]byte, error) {
	var text strings.Builder
	if err := r.get(ctx, source, &text, maxChecksumBytes); err != nil {
		return nil, fmt.Errorf("download the checksum %s: %w", source.Redacted(), err)
	}
	if fields := strings.Fields(text.String()); len(fields) > 0 {
		if sum, err := hex.DecodeString(fields[0]); err == nil && len(sum) == sha256.Size {
			return sum, nil
		}
	}
	return nil, fmt.Errorf("invalid checksum in %s: expected 64 hexadecimal digits", source.Redacted())
}

// get copies a file of at most limit bytes to w.
func (r repository) get(ctx context.Context, source *url.URL, w io.Writer, limit int64) (err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	idle := time.AfterFunc(r.idle, func() { cancel(fmt.Errorf("no data received for %s", r.idle)) })
	defer idle.Stop()
	defer func() {
		var request *url.Error
		switch {
		case err != nil && ctx.Err() != nil:
			err = context.Cause(ctx)
		case errors.As(err, &request):
			err = request.Err // the caller names the URL
		}
	}()

	request, err := http.NewRequestWithContext(ctx, http.MethodGet, source.String(), http.NoBody)
	if err != nil {
		return err
	}
	request.Close = true
	client := http.Client{CheckRedirect: checkRedirect} // the default transport honors HTTPS_PROXY, HTTP_PROXY and NO_PROXY
	response, err := client.Do(request)
	if err != nil {
		return err
	}
	defer func() { _ = response.Body.Close() }() // it was only read
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("%d %s", response.StatusCode, http.StatusText(response.StatusCode))
	}
	n, err := io.Copy(w, io.LimitReader(readerFunc(func(p []byte) (int, error) {
		idle.Reset(r.idle)
		return response.Body.Read(p)
	}), limit+1))
	if n > limit {
		return fmt.Errorf("larger than the limit of %d bytes", limit)
	}
	return err
}

func checkRedirect(next *http.Request, via []*http.Request) error {
	switch {
	case len(via) >= maxRedirects:
		return errors.New("too many redirects")
	case via[0].URL.Scheme == "https" && next.URL.Scheme != "https":
		return errors.New("refusing a redirect from https to http")
	}
	return nil
}

// readerFunc adapts a function to io.Reader.
type readerFunc func(p []byte) (int, error)

func (f readerFunc) Read(p []byte) (int, error) { return f(p) }
