package resources

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/node/client"
	"muster/offers/mesos"
	"muster/offers/mesos/master"
	"muster/offers/resource"
)

// reservationView is the output of `muster role reserve`.
type reservationView struct {
	Agent   string             `json:"agent_id"`
	Role    string             `json:"role"`
	State   string             `json:"state"`
	Amounts map[string]float64 `json:"resources"`
	Ports   string             `json:"ports,omitempty"`
}

// reservationCommand returns a command that reserves or unreserves resources for one role on one node.
func reservationCommand(use, short, state, done string, call func(c *cobra.Command, h agentResources, role string, want resource.Set) (*master.Call, error)) *cobra.Command {
	return cli.Command(use+" NODE ROLE RESOURCES", short, cli.ExactArgs("NODE", "ROLE", "RESOURCES (such as cpus:2,mem:512,ports:[31000-31010])"),
		func(c *cobra.Command, nodes *client.Client, args []string) error {
			want, err := parseResources(args[2])
			if err != nil {
				return err
			}
			h, err := getAgentResources(c, nodes, args[0])
			if err != nil {
				return err
			}
			request, err := call(c, h, args[1], want)
			if err != nil {
				return err
			}
			if _, err := nodes.Master(c.Context(), request); err != nil {
				return err
			}
			v := reservationView{h.ID, args[1], state, output.SumScalars(want.Proto()), ports(want.Proto())}
			return output.Result(c, v, "%s: %s %s %s", h.label(), formatResources(v.Amounts, v.Ports), done, v.Role)
		})
}

func reserveCommand() *cobra.Command {
	c := reservationCommand("reserve", "Reserve resources on a node for a role", "reserved", "reserved for",
		func(c *cobra.Command, h agentResources, role string, want resource.Set) (*master.Call, error) {
			if what := describeShortage(want, h.unused().Unreserved(), "unreserved and not in use"); what != "" {
				return nil, fmt.Errorf("%s has %s: see `muster node resources %s` for what is reserved or in use", h.label(), what, h.label())
			}
			principal, err := cli.Principal(c)
			if err != nil {
				return nil, err
			}
			reservation := &mesos.Resource_ReservationInfo{Type: mesos.Resource_ReservationInfo_DYNAMIC.Enum(), Role: new(role)}
			if principal != "" {
				reservation.Principal = new(principal)
			}
			reserved, err := want.Reserve(reservation)
			if err != nil {
				return nil, err
			}
			return &master.Call{
				Type:             master.Call_RESERVE_RESOURCES.Enum(),
				ReserveResources: &master.Call_ReserveResources{AgentId: h.AgentID(), Resources: reserved.Proto()},
			}, nil
		})
	c.Example = `  muster role reserve node1 db cpus:2,mem:4096,disk:10000`
	c.Long = `Reserves resources on a node. Only frameworks in the role or its sub-roles are offered them. The
resources must not be in use; outstanding offers are rescinded if necessary. The reservation records
the caller's principal.`
	return c
}

func unreserveCommand() *cobra.Command {
	c := reservationCommand("unreserve", "Release resources that are reserved for a role on a node", "unreserved", "released from",
		func(_ *cobra.Command, h agentResources, role string, want resource.Set) (*master.Call, error) {
			found, err := reservations(h, role, want)
			if err != nil {
				return nil, err
			}
			return &master.Call{
				Type:               master.Call_UNRESERVE_RESOURCES.Enum(),
				UnreserveResources: &master.Call_UnreserveResources{AgentId: h.AgentID(), Resources: found},
			}, nil
		})
	c.Long = `Releases dynamic reservations, including those that frameworks made. It cannot release static
reservations from the node's settings, or resources that tasks or volumes use.`
	c.Example = `  muster role unreserve node1 web cpus:2`
	return c
}

// reservations selects the dynamic reservations to release for the requested resources. It considers all unused
// reservations of the role, regardless of which principal made them.
func reservations(h agentResources, role string, want resource.Set) ([]*mesos.Resource, error) {
	var out []*mesos.Resource
	left := want
	for _, name := range want.Names() {
		for _, r := range h.reserved(role, name) {
			if r.LastReservation().GetType() != mesos.Resource_ReservationInfo_DYNAMIC {
				continue
			}
			has, err := resource.FromProto([]*mesos.Resource{{Name: r.Name, Type: r.Type, Scalar: r.Scalar, Ranges: r.Ranges, Set: r.Set}})
			if err != nil {
				return nil, err
			}
			take := has.Sub(has.Sub(left)) // intersection of has and left
			left = left.Sub(take)
			for _, part := range take.Proto() {
				c := proto.CloneOf(r)
				c.Scalar, c.Ranges, c.Set = part.Scalar, part.Ranges, part.Set
				out = append(out, c)
			}
		}
	}
	if what := describeShortage(want, want.Sub(left), fmt.Sprintf("reserved for %s and not in use", role)); what != "" {
		return nil, fmt.Errorf("%s has %s: see `muster node resources %s` for its reservations; stop the tasks that use them, or run `muster volume destroy`", h.label(), what, h.label())
	}
	return out, nil
}

// describeShortage describes the first resource in want that is missing from has. It returns "" if nothing is missing.
func describeShortage(want, has resource.Set, how string) string {
	for _, r := range want.Proto() {
		one := want.Named(r.GetName())
		switch {
		case has.Contains(one):
		case r.Scalar != nil:
			return fmt.Sprintf("%s:%g %s, less than %g", r.GetName(), output.Round(float64(has.Scalar(r.GetName()))/resource.Milli), how, r.GetScalar().GetValue())
		default:
			return fmt.Sprintf("no %s %s", one.Sub(has), how)
		}
	}
	return ""
}

// parseResources parses "cpus:2,mem:512,ports:[31000-31010]" as unreserved resources.
func parseResources(text string) (resource.Set, error) {
	const example = "expecting a list such as cpus:2,mem:512,ports:[31000-31010]"
	inside := false // inside brackets, a comma separates ranges or set items
	parted := strings.Map(func(c rune) rune {
		if inside = c == '[' || c == '{' || inside && c != ']' && c != '}'; c == ',' && !inside {
			return ';'
		}
		return c
	}, text)
	var out resource.Set
	for token := range strings.SplitSeq(parted, ";") {
		one, err := resource.Parse(token)
		switch {
		case err != nil:
			return out, fmt.Errorf("RESOURCES: %s: %w", example, err)
		case one.Empty():
			return out, fmt.Errorf("RESOURCES: %q is empty or zero: %s", token, example)
		case !one.Plain():
			return out, fmt.Errorf("RESOURCES: %q must be only a name and an amount: %s", token, example)
		}
		out = out.Add(one)
	}
	return out, nil
}

func sized(r *mesos.Resource, amount float64) *mesos.Resource {
	c := proto.CloneOf(r)
	c.Scalar = &mesos.Value_Scalar{Value: new(amount)}
	return c
}
