package fetch

import (
	"bytes"
	"compress/gzip"
	"errors"
	"strings"
	"testing"
)

func TestServicesNameFilesAfterThePathOfTheURL(t *testing.T) {
	var archive bytes.Buffer
	z := gzip.NewWriter(&archive)
	_, err := z.Write([]byte("unpacked"))
	if err := errors.Join(err, z.Close()); err != nil {
		t.Fatal(err)
	}
	site := newSite(t, map[string][]byte{"/app.gz": archive.Bytes(), "/get": archive.Bytes(), "/tool": []byte("plain")})

	for _, query := range []string{
		"?signature=abc", "?scope=eu/s3&x=1", "?prefix=a/", "?name=UTF-8''a", "?token=" + strings.Repeat("x", 300),
		"?signature=abc#sha256=" + sha256Of(archive.String()),
	} {
		direct, throughCache := spec(t, uri(site.URL+"/app.gz"+query)), spec(t, cached(site.URL+"/app.gz"+query))
		direct.BuiltIn = true
		throughCache.BuiltIn = true
		prepare(t, newFetcher(t, 0), direct)
		prepare(t, newFetcher(t, 1<<20), throughCache)
		want(t, direct, "app", "unpacked")
		want(t, throughCache, "app", "unpacked")
		if err := Precheck(direct.Command.Uris[0]); err != nil {
			t.Error(err)
		}
	}

	// Here the query distinguishes two files, or shows the type.
	s := spec(t, uri(site.URL+"/tool?id=1"), uri(site.URL+"/tool?id=2"), uri(site.URL+"/get?file=lib.gz"))
	s.BuiltIn = true
	prepare(t, newFetcher(t, 0), s)
	want(t, s, "tool?id=1", "plain")
	want(t, s, "tool?id=2", "plain")
	want(t, s, "get?file=lib", "unpacked")
}
