package s3test

import (
	"crypto/md5"
	"encoding/base64"
	"fmt"
	"net/http"
	"slices"
)

// put stores an object, or the next part of one.
func (s *Server) put(w http.ResponseWriter, r *http.Request, key string, body []byte) {
	sum := md5.Sum(body)
	claimed := r.Header.Get("Content-MD5")
	if claimed != "" && claimed != base64.StdEncoding.EncodeToString(sum[:]) {
		http.Error(w, "<Error><Code>BadDigest</Code></Error>", http.StatusBadRequest)
		return
	}

	etag := fmt.Sprintf(`"%x"`, sum)
	w.Header().Set("ETag", etag)
	if r.URL.Query().Has("uploadId") {
		s.parts[key] = append(s.parts[key], body)
		return
	}
	s.store(key, body, etag)
}

func (s *Server) completeUpload(w http.ResponseWriter, key string) {
	parts := s.parts[key]
	delete(s.parts, key)

	sums := md5.New()
	for _, part := range parts {
		sum := md5.Sum(part)
		sums.Write(sum[:])
	}
	s.store(key, slices.Concat(parts...), fmt.Sprintf(`"%x-%d"`, sums.Sum(nil), len(parts)))
	fmt.Fprintf(w, "<Result><ETag>%s</ETag></Result>", s.etags[key])
}

func (s *Server) store(key string, content []byte, etag string) {
	if s.Damaging.Load() {
		content = content[1:]
	}
	s.objects[key] = content
	s.etags[key] = etag
}
