package publisher

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"muster/node/frameworks/kubernetes/networkpolicy"
	"muster/node/frameworks/kubernetes/object"
)

const (
	// failureGrace is how long a failure must last to be a problem. A new node needs some time for its first report.
	failureGrace = 15 * time.Second
	maxMessages  = 10
)

type failure struct {
	message string
	since   time.Time
}

// node is a core/v1 Node.
type node struct {
	object.Meta `json:"metadata"`
	Status      struct {
		Conditions []struct{ Type, Status, Reason, Message string }
	}
}

// problem returns "" if the node reports that it enforces policies, including those of groups if there are any.
func (n *node) problem(hasGroups bool) string {
	const remedy = "give it the current node image with `muster kubernetes upgrade --version VERSION`"
	for _, c := range n.Status.Conditions {
		switch {
		case c.Type != networkpolicy.UnavailableCondition:
		case c.Status == "False" && hasGroups && c.Reason != networkpolicy.EnforcedReason:
			return "node " + n.Name + " lets a NetworkPolicy override the isolation and egress rules of groups: " + remedy
		case c.Status == "False":
			return ""
		default:
			return fmt.Sprintf("node %s cannot update its NetworkPolicy rules: %.300q", n.Name, c.Message)
		}
	}
	return "node " + n.Name + " does not enforce NetworkPolicy: " + remedy +
		"; if it has that image, restart it with `muster task stop`"
}

func (p *Publisher) recordStatus(err error, nodes []*node, hasGroups bool, warnings []string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	previous := p.failures
	p.failures, p.warnings = map[string]failure{}, warnings
	record := func(key, message string) { p.failures[key] = failure{message, cmp.Or(previous[key].since, time.Now())} }
	if err != nil {
		record("", "the leader cannot update the peers of NetworkPolicies: "+err.Error())
	}
	for _, n := range nodes {
		if problem := n.problem(hasGroups); problem != "" {
			record(n.Name, problem)
		}
	}
}

// Status returns the lasting failures to enforce policies, and the documented exceptions that apply to them.
func (p *Publisher) Status() (problems, warnings []string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, f := range p.failures {
		if time.Since(f.since) >= failureGrace {
			problems = append(problems, f.message)
		}
	}
	slices.Sort(problems)
	return truncate(problems), truncate(slices.Clone(p.warnings))
}

func truncate(messages []string) []string {
	if len(messages) <= maxMessages {
		return messages
	}
	return append(messages[:maxMessages], fmt.Sprintf("and %d more about NetworkPolicy", len(messages)-maxMessages))
}
