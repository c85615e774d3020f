package s3test

import (
	"fmt"
	"net/http"
)

// EnableVersioning makes deletions report a delete marker. Each lifecycle rule is the XML inside a Rule element.
func (s *Server) EnableVersioning(lifecycleRules ...string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.versioned = true
	s.lifecycleRules = lifecycleRules
}

func (s *Server) delete(w http.ResponseWriter, key string) {
	delete(s.objects, key)
	if s.versioned {
		w.Header().Set("X-Amz-Delete-Marker", "true")
		w.Header().Set("X-Amz-Version-Id", "2")
	}
	w.WriteHeader(http.StatusNoContent)
}

func (s *Server) getLifecycle(w http.ResponseWriter) {
	if len(s.lifecycleRules) == 0 {
		http.Error(w, "<Error><Code>NoSuchLifecycleConfiguration</Code></Error>", http.StatusNotFound)
		return
	}
	fmt.Fprint(w, `<LifecycleConfiguration xmlns="http://s3.amazonaws.com/doc/2006-03-01/">`)
	for _, rule := range s.lifecycleRules {
		fmt.Fprintf(w, "<Rule>%s</Rule>", rule)
	}
	fmt.Fprint(w, "</LifecycleConfiguration>")
}
