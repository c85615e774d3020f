package events

import (
	"cmp"
	"fmt"
	"net/http"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strings"
	"sync"

	"muster/node/users/audit"
	"muster/offers/acl"
)

// rule describes the requests that match a pattern. The subjects are in the pattern's first group if that is not empty,
// and otherwise the result of the function.
type rule struct {
	pattern  *regexp.Regexp // for the method and the path, or the type of a call
	kind     Kind
	message  string // may refer to the pattern's groups, as in $2
	subjects func(request) []string
	audience audience
}

func newRule(pattern string, kind Kind, message string, subjects func(request) []string) rule {
	return rule{regexp.MustCompile("^(?:" + pattern + ")/?$"), kind, message, subjects, readers}
}

func newAdminRule(pattern string, kind Kind, message string, subjects func(request) []string) rule {
	r := newRule(pattern, kind, message, subjects)
	r.audience = admins
	return r
}

// rules returns the rules in the order in which they are tried. A message for a subject that a group can own must not
// contain other parts of the request, which may name the objects of other groups.
var rules = sync.OnceValue(func() []rule {
	const app, member = `/v2/(?:apps|pods)`, `/muster/v1/members/([^/]+)`
	const job = `/v[01]/(?:scheduled-)?jobs`
	return []rule{
		newRule(`POST `+app+`/(.+)/restart`, Service, "restarted", nil),
		newRule(`POST `+app+`/(.+)/promote`, Service, "promoted the canaries", nil),
		newRule(`POST `+app+`/(.+)/pause`, Service, "paused the update", nil),
		newRule(`POST `+app+`/(.+)/resume`, Service, "resumed the update", nil),
		newRule(`POST `+app+`/(.+)/rebalance`, Service, "rebalanced", nil),
		newRule(`DELETE `+app+`/(.+?)(?:/tasks|::instances)(?:/.*)?`, Service, "stopped instances", nil),
		newRule(`POST /v2/tasks/delete`, Service, "stopped instances", servicesOfTasks),
		newRule(`(?:POST|PUT|PATCH) `+app+`(?:/(.+))?`, Service, "changed the definition", identifiers),
		newRule(`DELETE `+app+`/(.+)`, Service, "deleted", nil),
		newRule(`DELETE /v2/queue/(.+)/delay`, Service, "reset the launch delay", nil),
		newRule(`POST /v2/moves`, Service, "started to move or restore volumes", firstIdentifier),
		newRule(`POST /v2/backups`, Service, "backed up volumes", firstIdentifier),
		newRule(`DELETE /v2/deployments/()([\w-]+)`, Cluster, "cancelled deployment $2", nil),
		newRule(`(?:POST|PUT|PATCH) /v2/groups(?:/(.+))?`, Group, "changed the services", firstIdentifier),
		newRule(`DELETE /v2/groups/(.+)`, Group, "deleted the services", nil),
		newRule(`(?:PUT|PATCH) /muster/v1/(?:sub)?groups/(.+)`, Group, "changed the settings", nil),
		newRule(`DELETE /muster/v1/(?:sub)?groups/(.+)`, Group, "removed the settings", nil),

		newRule(`POST `+job+`/([^/]+)/runs`, Job, "started a run", nil),
		newRule(`POST `+job+`/([^/]+)/runs/(\w+)/actions/stop`, Job, "stopped run $2", nil),
		newRule(`POST `+job+`/([^/]+)/runs/(\w+)/actions/retry`, Job, "retried run $2", nil),
		newRule(`\w+ `+job+`/([^/]+)/schedules(?:/.*)?`, Job, "changed the schedules", nil),
		newRule(`(?:POST|PUT) `+job+`(?:/([^/]+))?`, Job, "changed the definition", firstIdentifier),
		newRule(`DELETE `+job+`/([^/]+)`, Job, "deleted", nil),

		newRule(`PUT /muster/v1/projects/([^:]+)`, Project, "deployed", nil),
		newRule(`POST /muster/v1/projects/([^:]+):(\w+)`, Project, "ran compose $2", nil),
		newRule(`PUT /muster/v1/secrets/(.+)`, Secret, "set", nil),
		newRule(`DELETE /muster/v1/secrets/(.+)`, Secret, "deleted", nil),
		newRule(`PUT /muster/v1/configs/(.+)`, ConfigMap, "set", nil),
		newRule(`DELETE /muster/v1/configs/(.+)`, ConfigMap, "deleted", nil),
		newRule(`POST /muster/v1/images/push`, Image, "pushed", nameParameter),
		newRule(`DELETE /muster/v1/images/pushed`, Image, "deleted", nameParameter),

		newRule(`DRAIN_AGENT`, Node, "started a drain", firstIdentifier),
		newRule(`DEACTIVATE_AGENT`, Node, "deactivated", firstIdentifier),
		newRule(`REACTIVATE_AGENT`, Node, "reactivated", firstIdentifier),
		newRule(`MARK_AGENT_GONE`, Node, "declared gone", firstIdentifier),
		newRule(`PATCH /muster/v1/members(?:/([^/]+))?`, Node, assignment, selectedNodes),
		newRule(`DELETE `+member, Node, "removed", nil),
		newRule(`POST `+member+`/(promote|demote|replace)`, Node, "${2}d", nil),

		newAdminRule(`POST /muster/v1/users`, User, "added", firstIdentifier),
		newAdminRule(`DELETE /muster/v1/users/([^/]+)`, User, "removed", nil),
		newAdminRule(`POST /muster/v1/users/([^/]+)/tokens`, User, "created a token", nil),
		newAdminRule(`DELETE /muster/v1/users/([^/]+)/tokens/(\w+)`, User, "revoked token $2", nil),
		newAdminRule(`POST /muster/v1/tokens`, Cluster, "created a join token", nil),
		newAdminRule(`DELETE /muster/v1/tokens/()(\w+)`, Cluster, "revoked join token $2", nil),
	}
})

// assignment is the message for a change of labels or pools, which describeAssignment completes.
const assignment = "changed"

// request is a parsed audit record.
type request struct {
	route, query string
	targets      []string
}

func parseRequest(r audit.Record) request {
	route, query, _ := strings.Cut(r.Action, "?")
	targets := slices.DeleteFunc(strings.Fields(r.Target), func(t string) bool {
		return strings.HasPrefix(t, "via=") || strings.HasSuffix(t, "...") // the record has only a part of that name
	})
	return request{route, query, targets}
}

// identifiers returns the targets that are not of the form KEY=VALUE.
func identifiers(r request) []string {
	return slices.DeleteFunc(slices.Clone(r.targets), func(t string) bool { return strings.Contains(t, "=") })
}

func firstIdentifier(r request) []string {
	ids := identifiers(r)
	return ids[:min(1, len(ids))]
}

func servicesOfTasks(r request) (services []string) {
	for _, task := range r.targets {
		if at := strings.LastIndex(task, ".instance-"); at > 0 {
			services = append(services, strings.ReplaceAll(task[:at], "_", "/"))
		}
	}
	return services
}

func nameParameter(r request) []string {
	for parameter := range strings.SplitSeq(r.query, "&") {
		if name, found := strings.CutPrefix(parameter, "name="); found {
			return []string{name}
		}
	}
	return nil
}

// selectedNodes returns the nodes that a selector has matched.
func selectedNodes(r request) (names []string) {
	for _, t := range r.targets {
		if name, found := strings.CutPrefix(t, "member="); found {
			names = append(names, name)
		}
	}
	return names
}

// describeAssignment returns the message for a change of labels or pools.
func describeAssignment(r request) string {
	verbs := map[string]string{"label": "set label ", "remove-label": "removed label ", "pool": "pool is now "}
	var changes []string
	for _, t := range r.targets {
		if key, value, _ := strings.Cut(t, "="); verbs[key] != "" && value != "" {
			changes = append(changes, verbs[key]+value)
		}
	}
	if len(changes) == 0 {
		return "changed the labels or the pool"
	}
	return strings.Join(changes, ", ")
}

// describeRequest returns one event for each subject of a request. names has the names of the IDs in the record.
func describeRequest(r audit.Record, names url.Values) (entries []*entry) {
	req := parseRequest(r)
	base, subjects := applyRules(req)
	base.Time = r.Time
	base.User = r.User

	succeeded := r.Status < http.StatusMultipleChoices
	switch {
	case r.User == acl.BuiltInPrincipal && !succeeded && !r.Unverified: // see access.Control.AuditFailure
		subjects = firstIdentifier(req)
		base.Event = Event{Time: r.Time, Kind: Service, Message: r.Action + " of volumes failed", Failed: true}
		base.audience = readers
	case base.Message == "" || !succeeded || r.Unverified:
		base.Message = describeVerbatim(r, names)
		base.Failed = r.Failed()
		base.audience = admins
	case (base.Kind == Secret || base.Kind == ConfigMap) && slices.Contains(req.targets, audit.Unchanged):
		return nil
	}

	for i, subject := range normalize(base.Kind, subjects, names) {
		e := base
		e.ID = fmt.Sprintf("%s.%d", r.ID, i)
		e.Subject = subject
		e.owner = ownerOf(e.Kind, subject)
		entries = append(entries, &e)
	}
	return entries
}

// applyRules describes a request. The message is empty if there is no rule for it.
func applyRules(req request) (e entry, subjects []string) {
	for _, rule := range rules() {
		match := rule.pattern.FindStringSubmatchIndex(req.route)
		if match == nil {
			continue
		}
		expand := func(template string) string {
			return string(rule.pattern.ExpandString(nil, template, req.route, match))
		}
		if subject := expand("$1"); subject != "" {
			subjects = []string{subject}
		} else if rule.subjects != nil {
			subjects = rule.subjects(req)
		}
		e = entry{Event: Event{Kind: rule.kind, Message: expand(rule.message)}, audience: rule.audience}
		if rule.message == assignment {
			e.Message = describeAssignment(req)
		}
		return e, subjects
	}
	return entry{Event: Event{Kind: Cluster}}, nil
}

// dockerHub begins the full names of images that users write without a registry.
const dockerHub = "index.docker.io/"

// normalize returns the distinct subjects as users write them, or one empty subject if there are none.
func normalize(kind Kind, subjects []string, names url.Values) (out []string) {
	for _, s := range subjects {
		switch s = strings.TrimSuffix(s, "/"); {
		case kind == Service || kind == Group:
			s = path.Clean("/" + s)
		case kind == Image && strings.HasPrefix(s, dockerHub):
			s = strings.TrimPrefix(strings.TrimPrefix(s, dockerHub), "library/")
		case kind == Node && names.Has(s):
			s = names.Get(s)
		}
		if !slices.Contains(out, s) {
			out = append(out, s)
		}
	}
	if len(out) == 0 {
		return []string{""}
	}
	return out
}

// describeVerbatim returns a request as the audit log has it, but with names instead of IDs.
func describeVerbatim(r audit.Record, names url.Values) string {
	text := idPattern.ReplaceAllStringFunc(strings.TrimSpace(r.Action+" "+r.Target), func(id string) string {
		return cmp.Or(names.Get(id), id)
	})
	switch {
	case r.Status == http.StatusForbidden:
		text = "denied: " + text
	case r.Status >= http.StatusMultipleChoices:
		text = fmt.Sprintf("failed (%d): %s", r.Status, text)
	}
	if r.Unverified {
		text += " (unverified, from " + r.Node + ")"
	}
	return text
}
