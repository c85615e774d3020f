package translate

import (
	"net/netip"
	"strconv"

	"github.com/compose-spec/compose-go/v2/types"

	"muster/node/frameworks/definition"
)

// The fields of x-muster in an entry of ports.
const (
	EndPortField = "endPort" // makes the entry a range
	nodesField   = "nodes"   // see definition.Published
)

// minFoldedRange is the size from which foldPortRanges joins consecutive ports. Fewer ports are cheap as separate
// entries, which also serve the node's own programs and the nodes without an instance.
const minFoldedRange = 100

// foldPortRanges joins consecutive ports.
func foldPortRanges(ports []types.ServicePortConfig) (folded []types.ServicePortConfig) {
	type key struct {
		address, protocol string
		port              uint32
	}
	canFold := func(p types.ServicePortConfig) bool {
		address, _ := netip.ParseAddr(p.HostIP) // invalid if empty
		return p.Published == strconv.Itoa(int(p.Target)) && p.Target >= definition.FirstRangePort && p.Name == "" &&
			len(p.Extensions) == 0 && !address.IsLoopback()
	}
	foldable := map[key]bool{}
	for _, p := range ports {
		if canFold(p) {
			foldable[key{p.HostIP, p.Protocol, p.Target}] = true
		}
	}
	for _, p := range ports {
		has := func(port uint32) bool { return foldable[key{p.HostIP, p.Protocol, port}] }
		first, last := p.Target, p.Target
		for canFold(p) && has(first-1) && last-first < minFoldedRange {
			first--
		}
		for canFold(p) && has(last+1) && (first == p.Target || last-first < minFoldedRange) {
			last++
		}
		switch {
		case last-first+1 < minFoldedRange:
			folded = append(folded, p)
		case first == p.Target:
			p.Extensions = types.Extensions{extensionKey: map[string]any{EndPortField: int(last)}}
			folded = append(folded, p)
		}
	}
	return folded
}

// portExtension holds the fields of x-muster in an entry of ports.
type portExtension struct {
	end   int // the last port of a range, or 0
	nodes string
}

func (s *service) takePortExtension(p *types.ServicePortConfig) (x portExtension) {
	key := s.key + ".ports"
	fields := s.takeExtension(key, p.Extensions)
	valid := len(fields) == 0 || p.Published != ""
	for name, value := range fields {
		ok := false
		switch name {
		case EndPortField:
			x.end, ok = value.(int)
		case nodesField:
			x.nodes, ok = value.(string)
		}
		valid = valid && ok
	}
	if !valid {
		s.fail(join(key, extensionKey), "expected only %s with a port number, or %s with all, pools or instances, "+
			"in an entry that has published", EndPortField, nodesField)
	}
	return x
}
