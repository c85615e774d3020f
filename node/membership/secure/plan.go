package secure

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"muster/node/apitypes"
	"muster/node/peers"
	"muster/offers/acl"
	"muster/offers/registry"
)

// maxListed limits the names in one entry of a plan.
const maxListed = 20

// plan lists what securing the cluster would change.
func (f *Feature) plan(ctx context.Context) (apitypes.SecurePlan, error) {
	members := f.listMembers()
	plan := apitypes.SecurePlan{Changes: []string{}, Risks: findRisks(members)}
	var tokens, confined, trusted, ingress, attributes, offline []string
	f.Terms.Read(func(s *registry.State) {
		plan.Secured = s.Secured()
		for _, t := range s.Tokens() {
			tokens = append(tokens, t.GetId())
		}
		ingress, attributes = findUnlabeledIngress(s, members), findIgnoredAttributes(s)
		for _, m := range members {
			if !m.alive && s.Member(m.peer).GetRole() == registry.RoleWorker {
				offline = append(offline, m.name)
			}
		}
	})
	if plan.Secured {
		return plan, nil
	}
	for _, m := range members {
		if m.mayVote {
			trusted = append(trusted, m.name)
		} else {
			confined = append(confined, m.name)
		}
		if m.labels == nil {
			plan.Risks = append(plan.Risks, m.risk("its settings are unknown, because it is down",
				"start it, or run `muster node rm "+m.peer+"`"))
		}
	}
	workloads, err := f.describeWorkloads(ctx)
	plan.Changes = slices.Concat(
		[]string{"Clients need credentials, and those on other machines must use https://"},
		describe("Root needs a login for anything beyond its own node on", confined),
		describe("Certificates need the label tls-name for host names other than the member name on", confined),
		describe("The ingress gets no certificates until you run `muster node set NODE --label ingress=true` for", ingress),
		describe("These attributes are ignored until you set them with `muster node set NODE --label KEY=VALUE`", attributes),
		describe("These offline workers need `muster node accept NODE` unless they return within an hour", offline),
		describe("These nodes may vote, and keep access to all keys and secrets", trusted),
		describe("From their next start, these nodes serve other machines on port 5050, unless they set api", trusted),
		describe("These join tokens are revoked, because nodes may have stored them", tokens),
		workloads)
	return plan, err
}

// findUnlabeledIngress returns the workers and gateways that run the ingress without an admin's permission.
func findUnlabeledIngress(s *registry.State, members []member) (names []string) {
	for _, m := range members {
		stored := s.Member(m.peer)
		if m.labels[peers.IngressLabel] != "" && !registry.MayVote(stored.GetRole()) &&
			stored.GetAssignment().GetLabels()[peers.IngressLabel] != "true" {
			names = append(names, m.name)
		}
	}
	return names
}

// findIgnoredAttributes returns the attributes of workers whose keys are reserved for trusted labels.
func findIgnoredAttributes(s *registry.State) (found []string) {
	for _, a := range s.Agents() {
		m := s.Member(a.GetPeerId())
		for _, attribute := range a.GetInfo().GetAttributes() {
			_, assigned := m.GetAssignment().GetLabels()[attribute.GetName()]
			if !registry.MayVote(m.GetRole()) && !assigned && s.IsTrustedLabel(attribute.GetName()) {
				found = append(found, attribute.GetName()+" on "+m.GetName())
			}
		}
	}
	return found
}

func (f *Feature) describeWorkloads(ctx context.Context) ([]string, error) {
	v, err := f.View(ctx)
	if err != nil {
		return nil, fmt.Errorf("list the frameworks: %w", err)
	}
	var frameworks []string
	for _, fw := range v.Frameworks() {
		if info := fw.GetFrameworkInfo(); info.GetPrincipal() != acl.BuiltInPrincipal {
			frameworks = append(frameworks, fmt.Sprintf("%.60q", info.GetName()))
		}
	}
	violations, err := f.Violations(ctx, true)
	if err != nil {
		return nil, fmt.Errorf("check the services and jobs of groups: %w", err)
	}
	changes := describe("These frameworks are locked out unless they use credentials and TLS", frameworks)
	for _, v := range violations {
		changes = append(changes, fmt.Sprintf("The %s %s keeps running, but deployers of %s cannot deploy it: %s",
			v.Kind, v.ID, v.Group, v.Reason))
	}
	return changes, nil
}

// describe returns one entry that lists names, or none if there are no names.
func describe(change string, names []string) []string {
	if len(names) == 0 {
		return nil
	}
	slices.Sort(names)
	change += ": " + strings.Join(names[:min(len(names), maxListed)], ", ")
	if len(names) > maxListed {
		change += fmt.Sprintf(" and %d more", len(names)-maxListed)
	}
	return []string{change}
}
