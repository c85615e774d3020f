package node

import (
	"context"
	"encoding/binary"
	"net/netip"

	"google.golang.org/protobuf/proto"

	"muster/node/config"
	"muster/offers/mesos"
)

// leaderInfo returns the MasterInfo for a new leadership term, and queues it for registration in ZooKeeper.
func (n *Node) leaderInfo(id string) *mesos.MasterInfo {
	info := n.masterInfo(id)
	if n.announcer != nil {
		select {
		case <-n.pendingMasterInfo:
			// Discard any MasterInfo that is still queued from an earlier term.
		default:
		}
		n.pendingMasterInfo <- info
	}
	return info
}

// announceLeader keeps this leader registered in ZooKeeper until ctx is canceled.
func (n *Node) announceLeader(ctx context.Context) {
	if n.announcer == nil {
		return
	}
	select {
	case <-ctx.Done():
	case info := <-n.pendingMasterInfo:
		n.announcer.Run(ctx, info)
	}
}

// masterInfo describes this node as the leading master.
func (n *Node) masterInfo(id string) *mesos.MasterInfo {
	address := n.cfg.MasterAddress()
	ip, port := config.HostPort(address)
	return &mesos.MasterInfo{
		Id: &id, Ip: new(networkOrder(ip)), Port: new(uint32(port)),
		Pid: new("master@" + address), Hostname: new(n.cfg.Hostname), Version: proto.String(mesos.Version),
		Address: &mesos.Address{Hostname: new(n.cfg.Hostname), Ip: new(ip), Port: new(int32(port))},
		Domain:  n.domain(),
		// QUOTA_V2 is supported but not listed, because mesos-go cannot parse a JSON SUBSCRIBED event that contains an
		// unknown enum value.
		Capabilities: []*mesos.MasterInfo_Capability{
			{Type: mesos.MasterInfo_Capability_AGENT_UPDATE.Enum()},
			{Type: mesos.MasterInfo_Capability_AGENT_DRAINING.Enum()},
		},
	}
}

// networkOrder encodes an IPv4 address for MasterInfo.ip: the bytes in network order, read as a little-endian number.
// It returns 0 if ip is not an IPv4 address.
func networkOrder(ip string) uint32 {
	a, err := netip.ParseAddr(ip)
	if err != nil || !a.Unmap().Is4() {
		return 0
	}
	b := a.Unmap().As4()
	return binary.LittleEndian.Uint32(b[:])
}

// domain returns this node's fault domain, or nil if neither a region nor a zone is configured. The protobuf requires
// both names, so one of them may be set to "".
func (n *Node) domain() *mesos.DomainInfo {
	if n.cfg.Region == "" && n.cfg.Zone == "" {
		return nil
	}
	return &mesos.DomainInfo{FaultDomain: &mesos.DomainInfo_FaultDomain{
		Region: &mesos.DomainInfo_FaultDomain_RegionInfo{Name: new(n.cfg.Region)},
		Zone:   &mesos.DomainInfo_FaultDomain_ZoneInfo{Name: new(n.cfg.Zone)},
	}}
}
