//go:build unix

package pglocal

import (
	"archive/zip"
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"
)

// fakeBinaries returns an archive of programs that claim to be PostgreSQL 18.3. Its initdb accepts any locale, as with
// musl. Its initdb and pg_ctl leave a file named *.ran when they run.
func fakeBinaries(t *testing.T) []byte {
	t.Helper()
	archive, err := os.ReadFile("testdata/binaries.txz")
	require.NoError(t, err)
	return archive
}

// jarOf wraps an archive as it is published, and returns the result with its checksum.
func jarOf(t *testing.T, archive []byte) (jar []byte, checksum string) {
	t.Helper()
	var out bytes.Buffer
	w := zip.NewWriter(&out)
	file, err := w.Create("postgres.txz")
	require.NoError(t, err)
	_, err = file.Write(archive)
	require.NoError(t, err)
	require.NoError(t, w.Close())
	sum := sha256.Sum256(out.Bytes())
	return out.Bytes(), hex.EncodeToString(sum[:])
}

// serve starts a repository with one handler for jars and one for checksums, and returns its URL.
func serve(t *testing.T, jar, checksum http.HandlerFunc) string {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, ".sha256") {
			checksum(w, r)
			return
		}
		jar(w, r)
	}))
	t.Cleanup(server.Close)
	return server.URL
}

func body[T string | []byte](content T) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte(content)) }
}

// published serves an archive as Maven does.
func published(t *testing.T, archive []byte) string {
	t.Helper()
	jar, checksum := jarOf(t, archive)
	return serve(t, body(jar), body(checksum))
}

func fetchFrom(url string) fetchFunc { return newRepository(url).fetch }

func requireEmpty(t *testing.T, folder string) {
	t.Helper()
	left, err := os.ReadDir(folder)
	require.NoError(t, err)
	require.Empty(t, left)
}

func TestBinariesThatAreNotInstalledAreFetched(t *testing.T) {
	t.Parallel()
	base := filepath.Join(t.TempDir(), "cache [1]") // not a pattern
	fetched := defaultSearchPaths(base).globs
	o := Options{
		Folder: base, paths: &searchPaths{globs: fetched[len(fetched)-1:]},
		fetch: fetchFrom(published(t, fakeBinaries(t))),
	}
	target, err := choose(t.Context(), o)
	require.NoError(t, err)
	got, err := target.obtain(t.Context(), o)
	require.NoError(t, err)
	require.Equal(t, binaries{folder: filepath.Join(downloads(base), "18.3.0", "bin"), version: "18.3", major: 18}, got)

	o.fetch = func(context.Context, int, string) (string, error) { t.Error("fetched again"); return "", nil }
	again, err := target.obtain(t.Context(), o)
	require.NoError(t, err)
	require.Equal(t, got.folder, again.folder)
	left, err := os.ReadDir(downloads(base))
	require.NoError(t, err)
	require.Len(t, left, 1, "nothing is left of the download")
}

func TestADownloadRunsNeitherInitdbNorTheServer(t *testing.T) {
	t.Parallel()
	bin, err := fetchFrom(published(t, fakeBinaries(t)))(t.Context(), 18, t.TempDir())
	require.NoError(t, err)
	require.NoFileExists(t, filepath.Join(bin, "initdb.ran"))
	require.NoFileExists(t, filepath.Join(bin, "pg_ctl.ran"))
	library, err := os.ReadFile(filepath.Join(bin, "..", "lib", "libpq.so.5"))
	require.NoError(t, err)
	require.Equal(t, "library\n", string(library))
}

func TestFailedDownloadReportsTheCauseAndLeavesNoFiles(t *testing.T) {
	t.Parallel()
	archive := fakeBinaries(t)
	jar, checksum := jarOf(t, archive)
	_, other := jarOf(t, nil)
	hangUp := func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }
	cutShort := func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Length", strconv.Itoa(len(jar)))
		_, _ = w.Write(jar[:100])
	}
	for name, c := range map[string]struct{ repository, want string }{
		"no answer":        {serve(t, hangUp, hangUp), "EOF"},
		"no jar":           {serve(t, http.NotFound, body(checksum)), ".jar: 404 Not Found"},
		"no checksum":      {serve(t, body(jar), http.NotFound), ".jar.sha256: 404 Not Found"},
		"empty checksum":   {serve(t, body(jar), body("")), "invalid checksum"},
		"login page":       {serve(t, body(jar), body("<html>Sign in</html>")), "invalid checksum"},
		"wrong checksum":   {serve(t, body(jar), body(other)), "expected SHA-256 " + other + ", got " + checksum},
		"truncated jar":    {serve(t, cutShort, body(checksum)), "unexpected EOF"},
		"not xz":           {published(t, []byte("no archive at all")), "unpack"},
		"truncated inside": {published(t, archive[:len(archive)-20]), "unpack"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			folder := t.TempDir()
			_, err := fetchFrom(c.repository)(t.Context(), 18, folder)
			require.ErrorContains(t, err, c.want)
			requireEmpty(t, folder)
		})
	}
}

func TestChecksumMayBeInSha256sumFormat(t *testing.T) {
	t.Parallel()
	jar, checksum := jarOf(t, fakeBinaries(t))
	for _, text := range []string{checksum + "  postgres.jar\n", strings.ToUpper(checksum) + "\r\n"} {
		_, err := fetchFrom(serve(t, body(jar), body(text)))(t.Context(), 18, t.TempDir())
		require.NoError(t, err)
	}
}

func TestACancelledDownloadLeavesNothing(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	jar, checksum := jarOf(t, fakeBinaries(t))
	repository := serve(t, func(w http.ResponseWriter, _ *http.Request) {
		_, _ = w.Write(jar[:100])
		w.(http.Flusher).Flush()
		cancel()
		<-t.Context().Done()
	}, body(checksum))
	folder := t.TempDir()
	_, err := fetchFrom(repository)(ctx, 18, folder)
	require.ErrorIs(t, err, context.Canceled)
	requireEmpty(t, folder)
}

func TestConcurrentDownloadsInstallOneCopy(t *testing.T) {
	t.Parallel()
	jar, checksum := jarOf(t, fakeBinaries(t))
	var both sync.WaitGroup
	both.Add(2)
	fetch := fetchFrom(serve(t, func(w http.ResponseWriter, r *http.Request) {
		both.Done()
		both.Wait()
		body(jar)(w, r)
	}, body(checksum)))
	folder := t.TempDir()
	var group errgroup.Group
	for range 2 {
		group.Go(func() error {
			_, err := fetch(t.Context(), 18, folder)
			return err
		})
	}
	require.NoError(t, group.Wait())
	left, err := os.ReadDir(folder)
	require.NoError(t, err)
	require.Len(t, left, 1)
}

func TestADownloadReplacesAnIncompleteCopy(t *testing.T) {
	t.Parallel()
	folder := t.TempDir()
	require.NoError(t, os.MkdirAll(filepath.Join(folder, "18.3.0", "share"), 0o755))
	bin, err := fetchFrom(published(t, fakeBinaries(t)))(t.Context(), 18, folder)
	require.NoError(t, err)
	require.FileExists(t, filepath.Join(bin, "postgres"))
}
