// Package console serves Coppice's web console: static files that are embedded in the program and get all their data
// from the HTTP API of package api.
//
// The console expects the API at "api/v1/" below its own address, and works under any prefix:
//
//	mux.Handle("/jobs/api/v1/", http.StripPrefix("/jobs", apiHandler))
//	mux.Handle("/jobs/", console.Handler())
//
// The files contain no data, so they need no authentication.
package console

import (
	"bytes"
	"crypto/sha256"
	"embed"
	"fmt"
	"net/http"
	"path"
	"strings"
	"time"
)

//go:generate go run -C web ./bundle

//go:embed dist
var dist embed.FS

// policy allows only the console's own files and API, and no way of turning a string into markup or code.
const policy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'"

// file is one embedded file.
type file struct {
	content     []byte
	contentType string
	etag        string
}

// Handler returns a handler that serves the console, with a strict Content-Security-Policy. A path that ends in a slash
// is answered with the console's page, so the prefix need not be stripped. Views are addressed in the URL's fragment.
func Handler() http.Handler {
	files := map[string]file{}
	for name, contentType := range map[string]string{
		"index.html":   "text/html; charset=utf-8",
		"console.js":   "text/javascript; charset=utf-8",
		"console.css":  "text/css; charset=utf-8",
		"icon.svg":     "image/svg+xml",
		"licenses.txt": "text/plain; charset=utf-8",
	} {
		content, err := dist.ReadFile("dist/" + name)
		if err != nil {
			panic(err) // the files are embedded
		}
		files[name] = file{content, contentType, fmt.Sprintf(`"%x"`, sha256.Sum256(content))}
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { serve(w, r, files) })
}

func serve(w http.ResponseWriter, r *http.Request, files map[string]file) {
	header := w.Header()
	header.Set("Content-Security-Policy", policy)
	header.Set("X-Content-Type-Options", "nosniff")
	header.Set("Referrer-Policy", "same-origin")
	header.Set("Cross-Origin-Opener-Policy", "same-origin")
	if r.Method != http.MethodGet && r.Method != http.MethodHead {
		header.Set("Allow", "GET, HEAD")
		http.Error(w, "method not allowed", http.StatusMethodNotAllowed)
		return
	}
	name := path.Base(r.URL.Path)
	switch {
	case r.URL.Path == "":
		// http.StripPrefix removed the whole path. The page's relative URLs need it to end in a slash.
		if requested, _, _ := strings.Cut(r.RequestURI, "?"); requested != "" && !strings.HasSuffix(requested, "/") {
			header.Set("Location", "./"+path.Base(requested)+"/")
			w.WriteHeader(http.StatusTemporaryRedirect)
			return
		}
		name = "index.html"
	case strings.HasSuffix(r.URL.Path, "/"):
		name = "index.html"
	}
	f, ok := files[name]
	if !ok {
		http.NotFound(w, r)
		return
	}
	header.Set("Content-Type", f.contentType)
	header.Set("ETag", f.etag)
	header.Set("Cache-Control", "no-cache") // revalidate, so that an upgrade takes effect at once
	http.ServeContent(w, r, name, time.Time{}, bytes.NewReader(f.content))
}
