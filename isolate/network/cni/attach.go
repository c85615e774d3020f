package cni

import (
	"context"
	"encoding/json"
	"fmt"
	"net/netip"

	"github.com/containernetworking/cni/libcni"
	"github.com/containernetworking/cni/pkg/types"
	types100 "github.com/containernetworking/cni/pkg/types/100"
)

// Attachment describes one container's interface in one CNI network.
type Attachment struct {
	Container string
	Namespace string // host path of the network namespace; "" if it no longer exists
	Device    string
	Config    json.RawMessage // network configuration, as returned by Find
	Cache     string          // directory in which libcni caches the plugins' result until Del
	Ports     []Port
}

// Port is a port mapping in the format of CNI's portMappings capability.
type Port struct {
	Host      int    `json:"hostPort"`
	Container int    `json:"containerPort"`
	Protocol  string `json:"protocol"`
}

// Result is the plugins' result for an attachment.
type Result struct {
	Addresses []netip.Prefix
	Gateway   netip.Addr // gateway of the first address that has one
	DNS       types.DNS
}

func (n Networks) open(a Attachment) (*libcni.CNIConfig, *libcni.NetworkConfigList, *libcni.RuntimeConf, error) {
	list, err := libcni.NetworkConfFromBytes(a.Config)
	if err != nil {
		return nil, nil, nil, fmt.Errorf("CNI configuration: %w", err)
	}
	run := &libcni.RuntimeConf{ContainerID: a.Container, NetNS: a.Namespace, IfName: a.Device}
	if len(a.Ports) > 0 {
		run.CapabilityArgs = map[string]any{"portMappings": a.Ports}
	}
	return libcni.NewCNIConfigWithCacheDir(n.Plugins, a.Cache, nil), list, run, nil
}

// Add runs the plugins to attach the container to the network.
func (n Networks) Add(ctx context.Context, a Attachment) (Result, error) {
	c, list, run, err := n.open(a)
	if err != nil {
		return Result{}, err
	}
	raw, err := c.AddNetworkList(ctx, list, run)
	if err != nil {
		return Result{}, fmt.Errorf("CNI network %q: %w", list.Name, err)
	}
	got, err := types100.NewResultFromResult(raw)
	if err != nil {
		return Result{}, fmt.Errorf("CNI network %q: invalid plugin response: %w", list.Name, err)
	}
	out := Result{DNS: got.DNS}
	for _, ip := range got.IPs {
		addr, ok := netip.AddrFromSlice(ip.Address.IP)
		ones, _ := ip.Address.Mask.Size()
		if ok {
			out.Addresses = append(out.Addresses, netip.PrefixFrom(addr.Unmap(), ones))
		}
		if gateway, ok := netip.AddrFromSlice(ip.Gateway); ok && !out.Gateway.IsValid() {
			out.Gateway = gateway.Unmap()
		}
	}
	return out, nil
}

// Del runs the plugins to detach the container from the network. It is idempotent, and may follow an incomplete Add.
func (n Networks) Del(ctx context.Context, a Attachment) error {
	c, list, run, err := n.open(a)
	if err != nil {
		return err
	}
	if err := c.DelNetworkList(ctx, list, run); err != nil {
		return fmt.Errorf("CNI network %q: %w", list.Name, err)
	}
	return nil
}
