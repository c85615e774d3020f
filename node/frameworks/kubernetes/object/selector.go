package object

import (
	"slices"
	"strconv"
)

// Affinity holds the required node affinity of a pod.
type Affinity struct {
	Node struct {
		Required struct {
			Terms []SelectorTerm `json:"nodeSelectorTerms"`
		} `json:"requiredDuringSchedulingIgnoredDuringExecution"`
	} `json:"nodeAffinity"`
}

// SelectorTerm selects the nodes that meet all of its requirements.
type SelectorTerm struct {
	Labels []Requirement `json:"matchExpressions"`
	Fields []Requirement `json:"matchFields"`
}

// LabelSelector selects the objects that have all of its labels and meet all of its requirements.
type LabelSelector struct {
	Labels       map[string]string `json:"matchLabels"`
	Requirements []Requirement     `json:"matchExpressions"`
}

// Matches reports whether an object with the given labels is selected.
func (s LabelSelector) Matches(labels map[string]string) bool {
	for key, want := range s.Labels {
		if value, exists := labels[key]; !exists || value != want {
			return false
		}
	}
	return allMet(s.Requirements, labels)
}

// Requirement is a condition on a label or field.
type Requirement struct {
	Key      string   `json:"key"`
	Operator string   `json:"operator"`
	Values   []string `json:"values"`
}

// AnyValue stands for the value of a label that is not known yet. It meets every requirement.
const AnyValue = "*"

// MatchesNode reports whether the pod's node selector and required node affinity admit a node.
func (p *Pod) MatchesNode(node string, labels map[string]string) bool {
	for key, value := range p.Spec.NodeSelector {
		if !(Requirement{key, "In", []string{value}}).metBy(labels) {
			return false
		}
	}
	terms := p.Spec.Affinity.Node.Required.Terms
	return len(terms) == 0 || slices.ContainsFunc(terms, func(t SelectorTerm) bool {
		return len(t.Labels)+len(t.Fields) > 0 &&
			allMet(t.Labels, labels) && allMet(t.Fields, map[string]string{"metadata.name": node})
	})
}

// NodeLabelKeys returns the keys of the labels that MatchesNode examines, in no particular order.
func (p *Pod) NodeLabelKeys() (keys []string) {
	for key := range p.Spec.NodeSelector {
		keys = append(keys, key)
	}
	for _, t := range p.Spec.Affinity.Node.Required.Terms {
		for _, r := range t.Labels {
			keys = append(keys, r.Key)
		}
	}
	return keys
}

func allMet(requirements []Requirement, labels map[string]string) bool {
	return !slices.ContainsFunc(requirements, func(r Requirement) bool { return !r.metBy(labels) })
}

func (r Requirement) metBy(labels map[string]string) bool {
	value, exists := labels[r.Key]
	if value == AnyValue {
		return true
	}
	switch r.Operator {
	case "In":
		return exists && slices.Contains(r.Values, value)
	case "NotIn":
		return !exists || !slices.Contains(r.Values, value)
	case "Exists":
		return exists
	case "DoesNotExist":
		return !exists
	}
	number, err := strconv.ParseInt(value, 10, 64)
	if err != nil || len(r.Values) != 1 {
		return false
	}
	bound, err := strconv.ParseInt(r.Values[0], 10, 64)
	return err == nil && (r.Operator == "Gt" && number > bound || r.Operator == "Lt" && number < bound)
}
