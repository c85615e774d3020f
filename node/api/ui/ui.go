package ui

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"embed"
	"fmt"
	"io/fs"
	"mime"
	"net/http"
	"path"
	"sync"

	"muster/isolate/lib/httpheader"
)

//go:generate npm --prefix web ci --silent
//go:generate npm --prefix web run --silent build

//go:embed dist
var built embed.FS

// folder is the URL prefix of the UI's assets.
const folder = "/ui/"

// marathonPath is the URL path of Marathon's web UI, without the trailing slash, which the router strips.
const marathonPath = "/ui"

// policy is the Content-Security-Policy. It forbids loading from other origins. Charts and terminals need inline
// styles.
const policy = "default-src 'none'; connect-src 'self'; script-src 'self'; style-src 'self' 'unsafe-inline'; img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"

// file is one file of the UI, ready to be served.
type file struct {
	media, tag   string
	body, packed []byte
}

// files returns the UI's files by URL path. They are read and compressed on first use.
var files = sync.OnceValue(func() map[string]file {
	all := map[string]file{}
	list, err := fs.Glob(built, "dist/*")
	for _, name := range list {
		var body []byte
		if body, err = built.ReadFile(name); err != nil {
			break
		}
		var packed bytes.Buffer
		z, _ := gzip.NewWriterLevel(&packed, gzip.BestCompression) // the level is valid
		_, _ = z.Write(body)                                       // writing to memory cannot fail
		_ = z.Close()
		address := folder + path.Base(name)
		if address == folder+"index.html" {
			address = "/"
		}
		all[address] = file{mime.TypeByExtension(path.Ext(name)), fmt.Sprintf(`"%x"`, sha256.Sum256(body))[:18] + `"`, body, packed.Bytes()}
	}
	if err != nil {
		panic(err) // unreachable: the files are embedded
	}
	return all
})

// IsStaticFile reports whether a request is for one of the UI's static files. They contain no cluster data, and users
// need them to log in, so they require no credentials.
func IsStaticFile(r *http.Request) bool {
	_, known := files()[r.URL.Path]
	return (known || r.URL.Path == marathonPath) && (r.Method == http.MethodGet || r.Method == http.MethodHead)
}

// Handler serves the web UI, a single-page application that routes by URL fragment.
func Handler() http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == marathonPath {
			http.Redirect(w, r, "/", http.StatusFound)
			return
		}
		f, known := files()[r.URL.Path]
		if !known {
			http.NotFound(w, r)
			return
		}
		h := w.Header()
		h.Set("Content-Security-Policy", policy)
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("Referrer-Policy", "no-referrer")
		h.Set("Cache-Control", "no-cache") // browsers must revalidate on each use
		h.Set("Vary", "Accept-Encoding")
		h.Set("ETag", f.tag)
		h.Set("Content-Type", f.media)
		if r.Header.Get("If-None-Match") == f.tag {
			w.WriteHeader(http.StatusNotModified)
			return
		}
		body := f.body
		if httpheader.Accepts(r.Header.Values("Accept-Encoding"), "gzip", "*") {
			body = f.packed
			h.Set("Content-Encoding", "gzip")
		}
		h.Set("Content-Length", fmt.Sprint(len(body)))
		w.WriteHeader(http.StatusOK)
		if r.Method != http.MethodHead {
			_, _ = w.Write(body) // the browser may have disconnected
		}
	})
}
