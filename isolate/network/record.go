package network

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"

	"google.golang.org/protobuf/proto"

	"muster/isolate"
	"muster/isolate/lib/durable"
	"muster/isolate/network/bridge"
	"muster/isolate/network/cni"
	"muster/offers/mesos"
)

// record is the persistent state of a container's network. It is written before anything is created, so that cleanup
// can always find what exists.
type record struct {
	Boot     string     // the machine's boot ID; namespaces do not survive a reboot
	Shares   isolate.ID // ID of the container whose network this one shares, if any
	Hostname string
	Joined   []joined
	Done     bool // the setup is complete
}

// joined is a container's attachment to one network.
type joined struct {
	Name   string
	Device string
	Info   []byte          // the requested NetworkInfo, encoded
	Lease  *bridge.Lease   `json:",omitempty"` // set for the built-in network
	Config json.RawMessage `json:",omitempty"` // set for a CNI network
	// Plugins lists the CNI plugin directories at the time when the container joined. They are recorded because the
	// setting may change later.
	Plugins []string   `json:",omitempty"`
	Ports   []cni.Port `json:",omitempty"`
	// The remaining fields hold the result of the CNI plugins.
	Addresses []netip.Prefix `json:",omitempty"`
	Gateway   netip.Addr     `json:",omitzero"`
	DNS       dns
}

func (j joined) isRouted() bool { return j.Lease != nil && j.Lease.Routed() }

// addresses returns the container's addresses in this network.
func (j joined) addresses() []netip.Prefix {
	if j.Lease != nil {
		return []netip.Prefix{j.Lease.Address}
	}
	return j.Addresses
}

// gateway returns the host's address in the first of the container's networks that has one.
func (r record) gateway() netip.Addr {
	for _, j := range r.Joined {
		if j.Lease != nil {
			return bridge.Gateway(*j.Lease)
		}
		if j.Gateway.IsValid() {
			return j.Gateway
		}
	}
	return netip.Addr{}
}

// infos returns the container's networks as ContainerStatus reports them. A loopback-only namespace is reported as one
// network without an address.
func (r record) infos() ([]*mesos.NetworkInfo, error) {
	if len(r.Joined) == 0 {
		return []*mesos.NetworkInfo{{}}, nil
	}
	var out []*mesos.NetworkInfo
	for _, j := range r.Joined {
		info := &mesos.NetworkInfo{}
		if err := proto.Unmarshal(j.Info, info); err != nil {
			return nil, fmt.Errorf("network %q: %w", j.Name, err)
		}
		info.IpAddresses = nil
		for _, a := range j.addresses() {
			kind := mesos.NetworkInfo_IPv4
			if a.Addr().Is6() {
				kind = mesos.NetworkInfo_IPv6
			}
			info.IpAddresses = append(info.IpAddresses, &mesos.NetworkInfo_IPAddress{
				Protocol: kind.Enum(), IpAddress: new(a.Addr().String()),
			})
		}
		out = append(out, info)
	}
	return out, nil
}

// containerDir is the directory that holds one container's network state.
type containerDir string

func (s *Step) dirOf(id isolate.ID) containerDir {
	return containerDir(filepath.Join(s.cfg.dir, string(id)))
}

func (h containerDir) file(name string) string { return filepath.Join(string(h), name) }

func (h containerDir) namespace() string { return h.file("ns") }

// read returns the container's network record, or nil if there is none. If the record is unreadable, callers assume
// that the machine crashed while it was being written.
func (h containerDir) read() (*record, error) {
	body, err := os.ReadFile(h.file("network.json"))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	r := new(record)
	if err := json.Unmarshal(body, r); err != nil {
		return nil, fmt.Errorf("decode %s: %w", h.file("network.json"), err)
	}
	return r, nil
}

// write replaces the record. It syncs the file if it is needed after a reboot.
func (h containerDir) write(r *record) error {
	if err := os.MkdirAll(string(h), 0o711); err != nil {
		return err
	}
	body, err := json.Marshal(r)
	if err != nil {
		return fmt.Errorf("encode network.json: %w", err)
	}
	if r.survivesReboot() {
		return durable.WriteFile(h.file("network.json"), body, 0o600)
	}
	return durable.Swap(h.file("network.json"), body, 0o600)
}

// survivesReboot reports whether the record is needed after a reboot, to release the state of CNI plugins or to restart
// the container at the same address.
func (r *record) survivesReboot() bool {
	for _, j := range r.Joined {
		if j.Config != nil || j.Lease != nil && r.Done {
			return true
		}
	}
	return false
}
