package claims

import (
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
	"muster/node/netmap"
	"muster/node/netmap/dnsname"
	"muster/offers/tenant"
)

type kind string

const (
	dnsName     kind = "the name"
	ingressHost kind = "the host"
	nodePort    kind = "the port"
	servicePort kind = "the service port"
)

type key struct {
	kind  kind
	value string
}

// portBlock is the number of consecutive ports that share a key, so that a large range needs only a few claims.
const portBlock = 256

// portRange is inclusive. It is zero for a name.
type portRange struct{ first, last int }

func (r portRange) overlaps(other portRange) bool {
	return r.first <= other.last && other.first <= r.last
}

// Claim is a name or port that a definition takes, or the part of a range in one portBlock.
type Claim struct {
	key
	ports  portRange
	field  string
	detail string // distinguishes the routes of one host, and the protocols and addresses of one port
}

// OfService returns the claims of an app or pod, which may be nil.
func OfService(a *definition.App) []Claim {
	if a == nil {
		return nil
	}
	name := netmap.ServiceName(a.ID)
	all := append(ofName("id", name), ofTaskName(strings.TrimSuffix(name, "."+netmap.ServiceDomain), "marathon")...)
	for _, alias := range a.Aliases {
		all = append(all, ofName("aliases", netmap.ServiceName(path.Join(path.Dir(a.ID), alias)))...)
	}
	for _, label := range a.VIPLabels() {
		if name, _, err := netmap.ParseVIPLabel(label, "marathon"); err == nil { // an invalid label has no effect
			all = append(all, ofName("VIP label", name)...)
		}
	}
	addPorts := func(k kind, first, last int, field, detail string) {
		for block := first / portBlock; first > 0 && block <= last/portBlock; block++ {
			all = append(all, Claim{key{k, strconv.Itoa(block)}, portRange{first, last}, field, detail})
		}
	}
	for _, e := range a.Expose {
		if addPorts(nodePort, e.Listen, e.Listen, "expose.listen", ""); e.Host != "" {
			all = append(all, Claim{key: key{ingressHost, e.Host}, field: "expose.host", detail: e.Address()})
		}
	}
	for _, p := range a.Publish {
		addPorts(nodePort, p.Port, p.LastPort(), "publish", p.String())
	}
	for _, port := range placement.FixedHostPorts(a) {
		addPorts(nodePort, port, port, "hostPort", "")
	}
	if a.Container != nil {
		for _, m := range a.Container.PortMappings {
			addPorts(servicePort, m.ServicePort, m.ServicePort, "servicePort", "")
		}
	}
	return all
}

// OfJob returns the claims of a job, which has no ports.
func OfJob(id string) []Claim { return ofTaskName(id, "metronome") }

func ofTaskName(name, framework string) []Claim {
	domain := "." + framework + ".mesos"
	return append(ofName("id", dnsname.SanitizeLabel(name)+domain), ofName("id", dnsname.SanitizeName(name)+domain)...)
}

// ofName claims a DNS name. A name such as 0.db also claims db, because it is the name of an instance of db.
func ofName(field, name string) []Claim {
	all := []Claim{{key: key{dnsName, name}, field: field}}
	if first, rest, _ := strings.Cut(name, "."); strings.Trim(first, "0123456789") == "" {
		all = append(all, Claim{key: key{dnsName, rest}, field: field})
	}
	return all
}

// Added returns the claims in next that are not in previous.
func Added(previous, next []Claim) []Claim {
	held := map[Claim]bool{}
	for _, c := range previous {
		held[c] = true
	}
	return slices.DeleteFunc(slices.Clone(next), func(c Claim) bool { return held[c] })
}

type holder struct {
	path, field string
	ports       portRange
}

// Index holds the claims of services and jobs.
type Index map[key][]holder

// Add records the claims of the service or job with the given path.
func (x Index) Add(path string, claims []Claim) {
	for _, c := range claims {
		x[c.key] = append(x[c.key], holder{path, c.field, c.ports})
	}
}

// Remove is the inverse of Add. It must get all claims of the path.
func (x Index) Remove(path string, claims []Claim) {
	for _, c := range claims {
		x[c.key] = slices.DeleteFunc(x[c.key], func(h holder) bool { return h.path == path })
		if len(x[c.key]) == 0 {
			delete(x, c.key)
		}
	}
}

// Check returns an error if one of the claims is held outside the group. It does not name the holder.
func (x Index) Check(rules tenant.Rules, claims []Claim) error {
	for _, c := range claims {
		conflicts := func(h holder) bool {
			// Unrestricted groups may use one port number in the same way, as on different nodes or addresses.
			shareable := !rules.Restricted && (c.kind == nodePort || c.kind == servicePort) && h.field == c.field
			return h.ports.overlaps(c.ports) && !shareable && !tenant.Contains(rules.Group, h.path)
		}
		for _, k := range c.overlappingKeys() {
			i, value := slices.IndexFunc(x[k], conflicts), c.value
			if i < 0 {
				continue
			}
			if port := max(c.ports.first, x[k][i].ports.first); port > 0 {
				value = strconv.Itoa(port)
			}
			return fmt.Errorf("%s: %s %s is used outside group %s: choose another", c.field, c.kind, value, rules.Group)
		}
	}
	return nil
}

// overlappingKeys returns the claim's key, and for a host the wildcards that match it.
func (c Claim) overlappingKeys() []key {
	keys := []key{c.key}
	if c.kind == ingressHost {
		for at := range len(c.value) + 1 {
			keys = append(keys, key{ingressHost, "*" + c.value[at:]})
		}
	}
	return keys
}
