package profile

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"regexp"
	"slices"

	"muster/node/fleet/selector"
)

// Redacted replaces a secret value in responses. In a request, it keeps the stored value.
const Redacted = "<redacted>"

// Defaults is the Value.Profile of the defaults that the cluster has adopted under 0.7.0. It is not a valid name. Only
// nodes of that release apply such values.
const Defaults = "(defaults)"

// Profile is a named group of settings for the nodes that its selector matches.
type Profile struct {
	Name     string            `json:"name"`
	Selector selector.Selector `json:"selector,omitzero"`
	Values   map[string]string `json:"values"` // by key, in the syntax of the daemon's flags

	// Salts are hashed with the confidential values that have the same keys. The API neither accepts nor returns them.
	Salts map[string]string `json:"salts,omitempty"`
}

var validName = regexp.MustCompile(`^[a-z0-9][-_.a-z0-9]*$`)

// Validate checks the name and the selector.
func (p Profile) Validate() error {
	if len(p.Name) > 63 || !validName.MatchString(p.Name) {
		return fmt.Errorf("invalid profile name %.80q: use up to 63 lowercase letters, digits, '-', '_' and '.'", p.Name)
	}
	return p.Selector.Validate()
}

func (p Profile) specificity() int {
	switch s := p.Selector; {
	case len(s.Nodes) > 0:
		return 3
	case len(s.Labels) > 0:
		return 2
	case len(s.Pools) > 0:
		return 1
	}
	return 0
}

// Sorted returns profiles in increasing order of precedence.
func Sorted(byName map[string]Profile) []Profile {
	return slices.SortedFunc(maps.Values(byName), func(a, b Profile) int {
		return cmp.Or(cmp.Compare(a.specificity(), b.specificity()), cmp.Compare(a.Name, b.Name))
	})
}

// Value is a setting's text and the name of the profile that supplies it.
type Value struct {
	Text    string `json:"text"`
	Profile string `json:"profile"`
	salt    string
}

// Values holds one node's stored settings by key.
type Values map[string]Value

// NameKey is the setting that names the whole cluster if a profile gives it to all nodes.
const NameKey = "advertise_name"

// ClusterName returns the DNS name that the profile gives the cluster, or "".
func (p Profile) ClusterName() string {
	if !p.Selector.IsZero() {
		return ""
	}
	return p.Values[NameKey]
}

// Merge returns the values that sorted profiles give a node. It omits the cluster's names, which the leader announces
// instead, so that they restart no node.
func Merge(sorted []Profile, n selector.Node) Values {
	values := Values{}
	for _, p := range sorted {
		if p.Selector.Matches(n) {
			for key, text := range p.Values {
				if key != NameKey || p.ClusterName() == "" {
					values[key] = Value{text, p.Name, p.Salts[key]}
				}
			}
		}
	}
	return values
}

// AddDefaults adds the adopted defaults of the settings that no profile sets.
func (v Values) AddDefaults(defaults map[string]string) {
	for key, text := range defaults {
		if _, set := v[key]; !set {
			v[key] = Value{Text: text, Profile: Defaults}
		}
	}
}

// Digest identifies the values, and is "" if there are none. It stays in the quorum, because it allows guessing
// the passwords that have no salt.
func (v Values) Digest() string {
	if len(v) == 0 {
		return ""
	}
	hash := sha256.New()
	for _, key := range slices.Sorted(maps.Keys(v)) {
		fmt.Fprintf(hash, "%q%q%q", key, v[key].salt+v[key].Text, v[key].Profile)
	}
	return fmt.Sprintf("%.16x", hash.Sum(nil))
}

// Unreadable returns a key whose value could not be decrypted, or "". Such values must not reach a node.
func (v Values) Unreadable() (key string) {
	for k, value := range v {
		if value.Text == Redacted {
			key = max(key, k)
		}
	}
	return key
}
