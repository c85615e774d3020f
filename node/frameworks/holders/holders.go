package holders

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"muster/node/frameworks/placement"
	"muster/offers/acl"
	"muster/offers/allocator"
	"muster/offers/mesos"
	"muster/offers/resource"
	"muster/offers/tenant"
	"muster/offers/view"
)

const (
	maxNamed = 3
	others   = "other groups"
)

var resourceNames = map[string]string{
	placement.InsufficientCPUs: "cpus", placement.InsufficientMemory: "mem", placement.InsufficientDisk: "disk",
	placement.InsufficientGPUs: "gpus", placement.InsufficientPorts: "ports",
}

// Reader is the user who gets a message.
type Reader struct {
	view.Visibility
	Grant acl.Grant
}

// Index is a snapshot of who has the resources of each agent. It is safe for concurrent use.
type Index struct {
	view    *view.View
	shares  allocator.Competitors
	tasks   map[string][]*mesos.Task // by agent ID, as are the following maps
	offers  map[string][]*mesos.Offer
	heldFor map[string]string
}

// NewIndex returns the Index of a view that is no longer modified. shares is nil if the cluster shares only by role.
func NewIndex(v *view.View, shares allocator.Competitors) *Index {
	x := &Index{v, shares, map[string][]*mesos.Task{}, map[string][]*mesos.Offer{}, map[string]string{}}
	for _, t := range v.Tasks() {
		if agent := t.GetAgentId().GetValue(); !t.GetState().Terminal() {
			x.tasks[agent] = append(x.tasks[agent], t)
		}
	}
	for _, o := range v.Offers() {
		x.offers[o.GetAgentId().GetValue()] = append(x.offers[o.GetAgentId().GetValue()], o)
	}
	for _, c := range shares {
		for _, agent := range c.Held {
			x.heldFor[agent] = c.Name
		}
	}
	return x
}

// Describe returns the text to append to a refusal for a shortage, or "". For the zero Refusal, which stands for a wait
// without any offer, it describes the whole cluster.
func (x *Index) Describe(r placement.Refusal, reader Reader) string {
	if r.Agent == "" {
		return x.describeCluster(reader)
	}
	name := resourceNames[r.Reason]
	if name == "" {
		return ""
	}
	if total := amountOf(x.view.Agent(r.Agent).GetTotalResources(), name); total > 0 && total < r.Needed {
		return fmt.Sprintf("; the node has only %g in total", total)
	}
	used, offered := map[string]float64{}, map[string]float64{}
	for _, t := range x.tasks[r.Agent] {
		f, holder := x.view.Framework(t.GetFrameworkId().GetValue()).GetFrameworkInfo(), others
		if reader.Framework(f) && reader.Task(f, t) {
			holder = nameOfTask(f, t)
		}
		used[holder] += heldAmount(t.GetResources(), r)
	}
	for _, o := range x.offers[r.Agent] {
		switch f := x.view.Framework(o.GetFrameworkId().GetValue()).GetFrameworkInfo(); {
		case f.GetPrincipal() == acl.BuiltInPrincipal: // these answer immediately
		case reader.Framework(f):
			offered[nameOfFramework(f)] += heldAmount(o.GetResources(), r)
		default:
			offered[others] += heldAmount(o.GetResources(), r)
		}
	}
	text := list("; in use by ", used) + list("; offered to ", offered)
	if competitor := x.heldFor[r.Agent]; competitor != "" {
		text += "; held for the next task of " + cmp.Or(nameOfCompetitor(competitor, reader), "another group")
	}
	return text
}

func (x *Index) describeCluster(reader Reader) string {
	shares := map[string]float64{}
	for _, c := range x.shares {
		shares[cmp.Or(nameOfCompetitor(c.Name, reader), others)] += c.Share
	}
	return list("; the cluster is used by ", shares)
}

// nameOfCompetitor returns "" if the reader may not know the name.
func nameOfCompetitor(name string, reader Reader) string {
	switch isGroup := strings.HasPrefix(name, "/"); {
	case isGroup && (reader.Grant.CoversGroup(name) || tenant.Contains(name, reader.Grant.Group)):
		return "group " + name
	case !isGroup && reader.Grant.Group == "":
		return "role " + name
	}
	return ""
}

func nameOfTask(f *mesos.FrameworkInfo, t *mesos.Task) string {
	switch path := tenant.PathOfTask(f, t.GetTaskId().GetValue()); {
	case f.GetPrincipal() != acl.BuiltInPrincipal || path == "":
		return nameOfFramework(f)
	case f.GetName() == "metronome":
		return "job " + strings.ReplaceAll(path[1:], "/", ".")
	default:
		return "service " + path
	}
}

func nameOfFramework(f *mesos.FrameworkInfo) string {
	const maxLength = 60
	name := "framework " + strconv.QuoteToGraphic(fmt.Sprintf("%.*s", maxLength, f.GetName()))
	if group := acl.GroupOf(f); group != "" {
		name += " of " + group
	}
	return name
}

// heldAmount returns how much of a refusal's missing resource is among the given ones.
func heldAmount(resources []*mesos.Resource, r placement.Refusal) float64 {
	if r.Port == 0 {
		return amountOf(resources, resourceNames[r.Reason])
	}
	for _, ports := range resource.Of(resources...).Ranges("ports") {
		if ports.Begin <= r.Port && r.Port <= ports.End {
			return 1
		}
	}
	return 0
}

func amountOf(resources []*mesos.Resource, name string) float64 {
	set := resource.Of(resources...).NonRevocable()
	return float64(set.Scalar(name))/resource.Milli + float64(set.Count(name))
}

// list names the largest holders, or returns "" if there are none. It omits the amounts, which are newer than the
// refusal's and could contradict it.
func list(prefix string, amounts map[string]float64) string {
	maps.DeleteFunc(amounts, func(_ string, amount float64) bool { return amount == 0 })
	names := slices.SortedFunc(maps.Keys(amounts), func(a, b string) int {
		return cmp.Or(cmp.Compare(amounts[b], amounts[a]), cmp.Compare(a, b))
	})
	parts := names[:min(len(names), maxNamed)]
	if len(parts) == 0 {
		return ""
	}
	if more := len(names) - maxNamed; more > 0 {
		parts = append(parts, fmt.Sprintf("and %d more", more))
	}
	return prefix + strings.Join(parts, ", ")
}
