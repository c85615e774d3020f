package marathon

import (
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/services"
	"muster/node/netmap"
)

// These limits keep the headers of a response below the 4 KiB that proxies such as nginx accept by default.
const (
	maxWarnings      = 8   // per kind of warning
	maxWarningLength = 180 // bytes, after quoting
)

// warn adds a Warning header with code 299 ("miscellaneous persistent warning", RFC 7234, 5.5) for each text.
func warn(w http.ResponseWriter, texts []string) {
	if more := len(texts) - maxWarnings; more > 0 {
		texts = append(texts[:maxWarnings:maxWarnings], fmt.Sprintf("and at least %d more", more))
	}
	for _, text := range texts {
		w.Header().Add("Warning", "299 muster "+quoteWarning(text))
	}
}

// quoteWarning returns an HTTP quoted-string of printable ASCII.
func quoteWarning(text string) string {
	var b strings.Builder
	for _, c := range text {
		if b.Len() >= maxWarningLength {
			b.WriteString("...")
			break
		}
		switch {
		case c == '"' || c == '\\':
			b.WriteByte('\\')
		case c < ' ' || c > '~':
			c = '?'
		}
		b.WriteRune(c)
	}
	return `"` + b.String() + `"`
}

// ignoredFields returns a warning for each unknown field of a definition. The prefix is prepended to each field's path.
func ignoredFields(prefix string, raw map[string]any) (texts []string) {
	for _, f := range definition.UnknownFields(raw) {
		text := "ignored unknown field " + prefix + f.Path
		if f.BelongsAtTopLevel() {
			text += " (it belongs at the top level of the definition)"
		} else if f.Suggestion != "" {
			text += " (did you mean " + f.Suggestion + "?)"
		}
		texts = append(texts, text)
	}
	return texts
}

// sharedServicePorts returns a warning for each service in the change c that uses the same service port as another
// service. Load balancers would mix up the traffic of the two services.
func sharedServicePorts(s *services.Scheduler, c services.Change) (texts []string) {
	for _, id := range slices.Sorted(maps.Keys(c)) {
		// Services that require host ports may use the same port numbers, because they then run on different hosts.
		if c[id] == nil || c[id].RequirePorts && c[id].NetworkMode() == definition.HostNetwork {
			continue
		}
		for _, port := range services.ServicePorts(c[id]) {
			if peer := s.ServicePortPeer(id, port); port != 0 && peer != "" {
				texts = append(texts, fmt.Sprintf("service port %d of %s is also used by %s", port, id, peer))
				break
			}
		}
	}
	return texts
}

// invalidVIPLabels returns a warning for each port label in the change c that is not a valid virtual IP label. Such a
// label is not an error, because Marathon accepts it.
func invalidVIPLabels(c services.Change) (texts []string) {
	for _, id := range slices.Sorted(maps.Keys(c)) {
		if c[id] == nil {
			continue
		}
		for _, value := range c[id].VIPLabels() {
			if _, _, err := netmap.ParseVIPLabel(value, "marathon"); err != nil {
				texts = append(texts, fmt.Sprintf("ignored a VIP label of %s: %v", id, err))
			}
		}
	}
	return texts
}

// checkImageOwners applies placement.Policy.CheckImageOwners to each service in the change c.
func checkImageOwners(s *services.Scheduler, c services.Change) (texts []string, _ error) {
	for _, id := range slices.Sorted(maps.Keys(c)) {
		warnings, err := s.Policy().CheckImageOwners(id, s.App(id), c[id])
		if err != nil {
			return nil, refuse(http.StatusUnprocessableEntity, "service %s: %v", id, err)
		}
		texts = append(texts, warnings...)
	}
	return texts, nil
}
