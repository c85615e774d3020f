package masterapi

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"muster/node/api"
	"muster/node/api/encode"
	"muster/node/feature"
	"muster/node/gateway"
	"muster/offers/acl"
	"muster/offers/capability"
	"muster/offers/constraints"
	"muster/offers/mesos/master"
	"muster/offers/protocol"
	"muster/offers/resource"
)

// explain serves GET /muster/v1/explain?framework=&role=&agent=, which returns a protocol.Explanation.
func (m *masterAPI) explain(w http.ResponseWriter, r *http.Request) error {
	query := r.URL.Query()
	for name := range query {
		if name != "framework" && name != "role" && name != "agent" && name != "jsonp" {
			return api.Errorf(http.StatusBadRequest, "%s: unknown parameter; valid parameters are framework, role and agent", name)
		}
	}
	what := &protocol.Explain{Principal: new(feature.Principal(r))}
	if name := query.Get("framework"); name != "" {
		what.Framework = &name
	}
	if name := query.Get("agent"); name != "" {
		what.Agent = &name
		if m.cfg.AgentID != nil {
			id, err := m.cfg.AgentID(r.Context(), name)
			if err != nil {
				return api.Errorf(http.StatusBadRequest, "agent: %v", err)
			}
			what.Agent = &id
		}
	}
	if query.Has("role") {
		what.Role = new(query.Get("role"))
	}
	if what.Framework == nil && (what.Role != nil || what.Agent != nil) {
		return api.Errorf(http.StatusBadRequest, "framework: required when role or agent is given")
	}
	explain := m.gateway.Explain
	if g, _ := m.cfg.ACLs.Grant(feature.Principal(r)); g.Group != "" {
		explain = func(ctx context.Context, what *protocol.Explain) (gateway.Reply, error) {
			return m.explainToGroup(ctx, g, what)
		}
	}
	reply, err := explain(r.Context(), what)
	if err != nil {
		return err
	}
	if reply.Explanation == nil {
		writeReply(w, reply)
		return nil
	}
	e, err := m.withNodeObstacles(r.Context(), reply.Explanation)
	if err != nil {
		return err
	}
	return api.WriteObject(w, r, func(out *encode.Writer) { out.Message(e) })
}

// explainToGroup explains only the frameworks of a grant's group, and omits who else holds resources.
func (m *masterAPI) explainToGroup(ctx context.Context, g acl.Grant, what *protocol.Explain) (gateway.Reply, error) {
	v, err := snapshot(ctx, m.views)
	if err != nil {
		return gateway.Reply{}, err
	}
	var matches []string
	for _, f := range v.Frameworks() {
		info, name := f.GetFrameworkInfo(), what.GetFramework()
		if id := info.GetId().GetValue(); g.CoversFramework(info) && (strings.HasPrefix(id, name) || info.GetName() == name) {
			matches = append(matches, id)
		}
	}
	if what.Framework != nil {
		if len(matches) != 1 {
			return gateway.Reply{}, api.Errorf(http.StatusNotFound, "framework: '%.200s' matches %d frameworks of group %s",
				what.GetFramework(), len(matches), g.Group)
		}
		what.Framework = &matches[0]
	}
	reply, err := m.gateway.Explain(ctx, what)
	if err != nil || reply.Explanation == nil {
		return reply, err
	}
	e := proto.CloneOf(reply.Explanation)
	e.Frameworks = slices.DeleteFunc(e.Frameworks, func(f *protocol.Explanation_Framework) bool {
		return !slices.Contains(matches, f.GetId())
	})
	for _, role := range e.Roles {
		role.Holders = nil
		for _, finding := range role.Findings {
			for _, example := range finding.Examples {
				example.Available = resource.Of(example.Available...).Unreserved().Proto()
			}
		}
	}
	reply.Explanation = e
	return reply, nil
}

// constraintsDebug shows which agents each framework's offer constraints exclude. The constraints are evaluated on this
// node, without size limits, because the leader has already validated them. Mesos:
// src/master/allocator/mesos/hierarchical.cpp, offerConstraintsDebug.
func (m *masterAPI) constraintsDebug(w http.ResponseWriter, r *http.Request) error {
	v, err := snapshot(r.Context(), m.views)
	if err != nil {
		return err
	}
	reply, err := m.gateway.Explain(r.Context(), &protocol.Explain{Principal: new(feature.Principal(r))})
	if err != nil {
		return err
	}
	type constrained struct {
		Suppressed []string            `json:"suppressed_roles"`
		Excluded   map[string][]string `json:"excluded_by_attribute_constraints"`
	}
	out := map[string]constrained{}
	for _, f := range v.Frameworks() {
		excluded, err := excludedAgents(f, v.Agents())
		if err != nil {
			return err
		}
		out[f.GetFrameworkInfo().GetId().GetValue()] = constrained{[]string{}, excluded}
	}
	for _, f := range reply.Explanation.GetFrameworks() {
		if c, known := out[f.GetId()]; known {
			c.Suppressed = append(c.Suppressed, f.GetSuppressedRoles()...)
			out[f.GetId()] = c
		}
	}
	return api.WriteValue(w, r, map[string]any{"frameworks": out})
}

// excludedAgents returns the agents that a framework's constraints exclude, by role.
func excludedAgents(f *master.Response_GetFrameworks_Framework, agents []*master.Response_GetAgents_Agent) (map[string][]string, error) {
	excluding, err := constraints.Compile(constraints.Unlimited, f.GetOfferConstraints())
	if err != nil {
		return nil, fmt.Errorf("constraints of framework %s: %w", f.GetFrameworkInfo().GetId().GetValue(), err)
	}
	by := map[string][]string{}
	for _, role := range capability.Roles(f.GetFrameworkInfo()) {
		by[role] = []string{}
		for _, a := range agents {
			info := a.GetAgentInfo()
			options := &constraints.Agent{Hostname: info.GetHostname(), Attributes: info.GetAttributes(), Domain: info.GetDomain()}
			if e := excluding[role]; e != nil && e.Excludes(options) {
				by[role] = append(by[role], info.GetId().GetValue())
			}
		}
	}
	return by, nil
}
