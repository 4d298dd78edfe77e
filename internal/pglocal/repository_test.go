//go:build unix

package pglocal

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestEachPlatformHasItsJar(t *testing.T) {
	t.Parallel()
	for name, p := range map[string]platform{
		"linux-amd64":          {os: "linux", arch: "amd64", machine: "x86_64"},
		"linux-amd64-alpine":   {os: "linux", arch: "amd64", musl: true},
		"linux-arm64v8-alpine": {os: "linux", arch: "arm64", musl: true},
		"linux-arm32v7":        {os: "linux", arch: "arm", machine: "armv7l"},
		"linux-arm32v6":        {os: "linux", arch: "arm", machine: "armv6l"},
		"darwin-arm64v8":       {os: "darwin", arch: "arm64"},
		"windows-amd64":        {os: "windows", arch: "amd64"},
	} {
		require.Equal(t, "io/zonky/test/postgres/embedded-postgres-binaries-"+name+"/18.3.0/embedded-postgres-binaries-"+name+"-18.3.0.jar",
			p.jarPath("18.3.0"))
	}
}

func TestTheMirrorComesFromTheEnvironment(t *testing.T) {
	jar, checksum := jarOf(t, fakeBinaries(t))
	mirror := serve(t, func(w http.ResponseWriter, r *http.Request) {
		if _, password, _ := r.BasicAuth(); password != "hunter2" || r.URL.Path != "/maven/"+thisPlatform().jarPath("18.3.0") {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		body(jar)(w, r)
	}, body(checksum))
	obtain := func(url string) error {
		t.Setenv(MirrorEnv, url)
		o := Options{Folder: t.TempDir(), Major: 18, paths: &searchPaths{}}
		require.Equal(t, url, o.repository().url) // or the test would reach the real one
		target, err := choose(t.Context(), o)
		require.NoError(t, err)
		_, err = target.obtain(t.Context(), o)
		return err
	}
	require.NoError(t, obtain(strings.Replace(mirror, "//", "//me:hunter2@", 1)+"/maven/"))

	for url, want := range map[string]string{
		strings.Replace(mirror, "//", "//me:hunter3@", 1):    "401 Unauthorized",
		strings.Replace(mirror, "http://", "me:hunter3@", 1): "invalid " + MirrorEnv,
	} {
		err := obtain(url)
		require.ErrorContains(t, err, want)
		require.NotContains(t, err.Error(), "hunter3")
	}
}

func TestADownloadIsBoundedInTimeAndSize(t *testing.T) {
	t.Parallel()
	_, checksum := jarOf(t, nil)
	silent := func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }
	stalled := func(w http.ResponseWriter, r *http.Request) {
		_, _ = w.Write([]byte("PK"))
		w.(http.Flusher).Flush()
		silent(w, r)
	}
	endless := func(w http.ResponseWriter, _ *http.Request) {
		for err := error(nil); err == nil; {
			_, err = w.Write(make([]byte, 1024))
		}
	}
	loop := func(w http.ResponseWriter, r *http.Request) { http.Redirect(w, r, r.URL.Path, http.StatusFound) }
	const short, long = 50 * time.Millisecond, time.Hour
	for _, c := range []struct {
		repository repository
		want       string
	}{
		{repository{serve(t, silent, silent), long, short, 1000}, "no data received for 50ms"},
		{repository{serve(t, stalled, body(checksum)), long, short, 1000}, "no data received for 50ms"},
		{repository{serve(t, stalled, body(checksum)), short, long, 1000}, "not finished after 50ms"},
		{repository{serve(t, endless, body(checksum)), long, long, 1000}, "larger than the limit of 1000 bytes"},
		{repository{serve(t, endless, endless), long, long, 1000}, ".sha256: larger than the limit"},
		{repository{serve(t, loop, loop), long, long, 1000}, "too many redirects"},
	} {
		folder := t.TempDir()
		_, err := c.repository.fetch(t.Context(), 18, folder)
		require.ErrorContains(t, err, c.want)
		requireEmpty(t, folder)
	}
}
