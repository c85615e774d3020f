package marathon

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"

	"muster/isolate/lib/httpheader"
	"muster/node/feature"
	"muster/node/frameworks/definition"
	"muster/node/lib/elements"
)

const maxBody = 4 << 20 // bytes

func readBody(r *http.Request) ([]byte, error) {
	body, err := io.ReadAll(io.LimitReader(r.Body, maxBody+1))
	if err == nil && len(body) > maxBody {
		err = fmt.Errorf("more than %d bytes", maxBody)
	}
	if err == nil {
		err = elements.Services.CheckJSON(body)
	}
	if err != nil {
		return nil, refuse(http.StatusBadRequest, "body: %v", err)
	}
	return body, nil
}

// readJSON decodes the request body into v.
func readJSON(r *http.Request, v any) error {
	body, err := readBody(r)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(body, v); err != nil {
		return fmt.Errorf("%w: %w", definition.ErrSyntax, err)
	}
	return nil
}

// readObject decodes a request body that holds one definition.
func readObject(r *http.Request) (map[string]any, error) {
	body, err := readBody(r)
	if err != nil {
		return nil, err
	}
	return decodeDefinition(r, body)
}

// decodeDefinition decodes one definition, and reports its ID and role to the audit log.
func decodeDefinition(r *http.Request, text []byte) (map[string]any, error) {
	raw, err := definition.Decode(text)
	if id, ok := raw["id"].(string); ok {
		feature.ReportChanged(r.Context(), id)
	}
	if role, _ := raw["role"].(string); role != "" && role != "*" {
		feature.ReportChanged(r.Context(), "role="+role)
	}
	return raw, err
}

// readDefinition decodes the definition of an app or a pod, and warns about its unknown fields.
func readDefinition(w http.ResponseWriter, r *http.Request) (map[string]any, error) {
	raw, err := readObject(r)
	if err == nil {
		warn(w, ignoredFields("", raw))
	}
	return raw, err
}

// readDefinitions decodes an array of definitions, and warns about their unknown fields.
func readDefinitions(w http.ResponseWriter, r *http.Request) ([]map[string]any, error) {
	var bodies []json.RawMessage
	if err := readJSON(r, &bodies); err != nil {
		return nil, err
	}
	var list []map[string]any
	var warnings []string
	for n, body := range bodies {
		raw, err := decodeDefinition(r, body)
		if err != nil {
			return nil, err
		}
		if list = append(list, raw); len(warnings) <= maxWarnings {
			warnings = append(warnings, ignoredFields(fmt.Sprintf("[%d].", n), raw)...)
		}
	}
	warn(w, warnings)
	return list, nil
}

// hasOnly reports whether an object has no non-null fields other than the given ones.
func hasOnly(raw map[string]any, fields ...string) bool {
	for key, value := range raw {
		if value != nil && !slices.Contains(fields, key) {
			return false
		}
	}
	return true
}

// flag parses a boolean query parameter. It is true if the value is "true", "True", "1" or "yes", or if the parameter
// has no value.
func flag(r *http.Request, name string, unset bool) bool {
	q := r.URL.Query()
	if !q.Has(name) {
		return unset
	}
	return slices.Contains([]string{"", "true", "1", "yes"}, strings.ToLower(q.Get(name)))
}

// wantsText reports whether a client prefers plain text to JSON.
func wantsText(r *http.Request) bool {
	accept := r.Header.Values("Accept")
	return httpheader.Quality(accept, "text/plain") > httpheader.Quality(accept, "application/json")
}

// fromMarathonPython reports whether a request comes from the marathon-python client, which fails on response fields
// that Marathon added after 1.8. The client has no distinctive User-Agent. It is recognized because it sends a
// Content-Type header with GET requests, which other users of its HTTP library do not.
func fromMarathonPython(r *http.Request) bool {
	return strings.HasPrefix(r.UserAgent(), "python-requests/") && r.Header.Get("Content-Type") != ""
}
