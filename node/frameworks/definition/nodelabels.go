package definition

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"muster/offers/extension/pool"
)

const maxNodeLabels = 16

// labelReference has a meaning only in a definition with NodeLabels. In any other it is ordinary text.
var labelReference = regexp.MustCompile(`\$\{node\.labels\.([^}]*)\}`)

// NodeValues holds the inputs of a task that depend on its node. It is immutable.
type NodeValues struct {
	Labels  map[string]string `json:"labels,omitempty"`  // the value of each of App.NodeLabels
	Secrets map[string]int    `json:"secrets,omitempty"` // versions by expanded name
	Configs map[string]int    `json:"configs,omitempty"`
}

// Equal reports whether two tasks of one definition get the same inputs.
func (v NodeValues) Equal(other NodeValues) bool {
	return maps.Equal(v.Labels, other.Labels) && maps.Equal(v.Secrets, other.Secrets) &&
		maps.Equal(v.Configs, other.Configs)
}

// Expand replaces the references to labels in text.
func (v NodeValues) Expand(text string) string {
	for key, value := range v.Labels { // the order has no effect, because a value cannot contain a reference
		text = strings.ReplaceAll(text, "${node.labels."+key+"}", value)
	}
	return text
}

// IsPerNode reports whether node labels choose the source of one of the App's secrets or configs.
func (a *App) IsPerNode(s Secret) bool {
	return len(a.NodeLabels) > 0 && labelReference.MatchString(s.Source)
}

// SourcePattern returns a pattern for path.Match that matches the names to which a per-node source can expand.
func (s Secret) SourcePattern() string { return labelReference.ReplaceAllString(s.Source, "*") }

// ForNode returns the definition from which the task for one node is built. The result must not be stored.
func (a *App) ForNode(v NodeValues) *App {
	expand := func(entries map[string]Secret, versions map[string]int) map[string]Secret {
		entries = maps.Clone(entries)
		for name, s := range entries {
			if a.IsPerNode(s) {
				s.Source = v.Expand(s.Source)
				s.Resolved = versions[s.Source]
				entries[name] = s
			}
		}
		return entries
	}
	next := *a
	next.Secrets, next.Configs = expand(a.Secrets, v.Secrets), expand(a.Configs, v.Configs)
	next.Env, next.nodeValues = maps.Clone(a.Env), &v
	for name, variable := range next.Env {
		variable.Value = v.Expand(variable.Value)
		next.Env[name] = variable
	}
	return &next
}

// NodeValues returns the argument of the ForNode call that returned the App, or nil.
func (a *App) NodeValues() *NodeValues { return a.nodeValues }

// rejectEmptyNodeLabels rejects a request whose nodeLabels is present but empty although it refers to labels. Every
// node would get the reference as text.
func (f Fields) rejectEmptyNodeLabels(raw map[string]any, v *violations) {
	if _, given := raw["nodeLabels"]; !given || nonEmpty(f["nodeLabels"]) {
		return
	}
	if match := labelReference.FindStringSubmatch(fmt.Sprint(f["env"], f["secrets"], f["configs"])); match != nil {
		v.add("/nodeLabels", "is empty, but the definition uses the label %s: add it", quote(match[1]))
	}
}

func (a *App) validateNodeLabels(v *violations) {
	if len(a.NodeLabels) == 0 || !v.atMost("/nodeLabels", len(a.NodeLabels), maxNodeLabels) {
		return
	}
	stopped := a.Instances == 0 && a.Autoscale == nil // see Stopped
	if !a.IsGlobal() && !stopped || a.Pod != nil {
		v.add("/nodeLabels", "requires an app with mode: global")
	}
	for n, key := range a.NodeLabels {
		if pool.ValidateAssignment("", map[string]string{key: "value"}) != nil {
			v.add(item("/nodeLabels", n), "got %s, expected the key of a label, such as shop", quote(key))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(a.Env)) {
		a.validateLabelReferences("/env/"+displayKey(name), a.Env[name].Value, v)
	}
	a.validatePerNodeSources("/secrets/", a.Secrets, v)
	a.validatePerNodeSources("/configs/", a.Configs, v)
	if a.Image() != "" {
		if c := a.Container.Docker.PullConfig; c != nil && a.IsPerNode(a.Secrets[c.Secret]) {
			v.add("/container/docker/pullConfig", "secret %s must be the same on all nodes", quote(c.Secret))
		}
	}
}

func (a *App) validatePerNodeSources(path string, entries map[string]Secret, v *violations) {
	for _, name := range slices.Sorted(maps.Keys(entries)) {
		s, at := entries[name], path+displayKey(name)
		if !a.IsPerNode(s) {
			continue
		}
		if a.validateLabelReferences(at+"/source", s.Source, v); !strings.HasPrefix(s.Source, "/") {
			v.add(at+"/source", "got %s, but a source with a node label must begin with a slash", quote(s.Source))
		}
		if s.Version != 0 {
			v.add(at+"/version", "got %d, but a source with a node label uses the current version", s.Version)
		}
	}
}

func (a *App) validateLabelReferences(path, text string, v *violations) {
	for _, match := range labelReference.FindAllStringSubmatch(text, -1) {
		if !slices.Contains(a.NodeLabels, match[1]) {
			v.add(path, "uses the label %s: add it to nodeLabels", quote(match[1]))
			return
		}
	}
}
