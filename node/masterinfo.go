package node

import (
	"context"
	"encoding/binary"
	"net/netip"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/node/config"
	"muster/offers/mesos"
)

const announcedPath = "/muster/v1/announced"

// AnnouncedView is /muster/v1/announced: whether clients find this node in ZooKeeper, if it leads.
type AnnouncedView struct {
	Node  string    `json:"node"`
	Place string    `json:"place,omitempty"` // "" by its settings nobody is to
	Kept  bool      `json:"kept"`
	Since time.Time `json:"since,omitzero"`
	Error string    `json:"error,omitempty"`
}

func (n *Node) announced() AnnouncedView {
	out := AnnouncedView{Node: n.cfg.Name}
	if n.announcer != nil {
		s := n.announcer.State()
		out.Place, out.Kept, out.Since, out.Error = n.announcer.Place().String(), s.Kept, s.Since, s.Err
	}
	return out
}

// leaderInfo describes this node for a leadership that begins, also to who looks in ZooKeeper.
func (n *Node) leaderInfo(id string) *mesos.MasterInfo {
	info := n.masterInfo(id)
	if n.announcer != nil {
		select {
		case <-n.led: // of a leadership that ended at once
		default:
		}
		n.led <- info
	}
	return info
}

// announceLeader keeps this leader's record in ZooKeeper until ctx ends.
func (n *Node) announceLeader(ctx context.Context) {
	if n.announcer == nil {
		return
	}
	select {
	case <-ctx.Done():
	case info := <-n.led:
		n.announcer.Run(ctx, info)
	}
}

// masterInfo describes this node as the leading master.
func (n *Node) masterInfo(id string) *mesos.MasterInfo {
	address := n.cfg.AdvertisedAPI()
	ip, port := config.HostPort(address)
	return &mesos.MasterInfo{
		Id: &id, Ip: proto.Uint32(networkOrder(ip)), Port: proto.Uint32(uint32(port)),
		Pid: proto.String("master@" + address), Hostname: proto.String(n.cfg.Hostname), Version: proto.String(mesos.Version),
		Address: &mesos.Address{Hostname: proto.String(n.cfg.Hostname), Ip: proto.String(ip), Port: proto.Int32(int32(port))},
		Domain:  n.domain(),
		// Not QUOTA_V2, though it is true: mesos-go reads no SUBSCRIBED in JSON that holds a word it does not know.
		Capabilities: []*mesos.MasterInfo_Capability{
			{Type: mesos.MasterInfo_Capability_AGENT_UPDATE.Enum()},
			{Type: mesos.MasterInfo_Capability_AGENT_DRAINING.Enum()},
		},
	}
}

// networkOrder is an IPv4 address as MasterInfo holds it: its bytes as they lie
// in memory on the wire, read as a little-endian number. 0 for any other.
func networkOrder(ip string) uint32 {
	a, err := netip.ParseAddr(ip)
	if err != nil || !a.Unmap().Is4() {
		return 0
	}
	b := a.Unmap().As4()
	return binary.LittleEndian.Uint32(b[:])
}

// domain tells where this node is, nil when nobody said. Both names are required.
func (n *Node) domain() *mesos.DomainInfo {
	if n.cfg.Region == "" && n.cfg.Zone == "" {
		return nil
	}
	return &mesos.DomainInfo{FaultDomain: &mesos.DomainInfo_FaultDomain{
		Region: &mesos.DomainInfo_FaultDomain_RegionInfo{Name: proto.String(n.cfg.Region)},
		Zone:   &mesos.DomainInfo_FaultDomain_ZoneInfo{Name: proto.String(n.cfg.Zone)},
	}}
}
