package network

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"google.golang.org/protobuf/proto"

	"muster/isolate"
	"muster/isolate/network/bridge"
	"muster/offers/mesos"
	"muster/offers/resource"
)

// request is a container's request to join one network.
type request struct {
	name  string
	info  *mesos.NetworkInfo // the network as requested, including all port mappings
	ports []bridge.Port
}

// requestedNetworks returns the networks that spec's container is to join. The list is empty for a loopback-only
// namespace. An error means that the request is invalid.
func requestedNetworks(spec *isolate.Spec) ([]request, error) {
	c := spec.Container
	if c.GetType() == mesos.ContainerInfo_DOCKER && c.GetDocker() != nil {
		return requestedDockerNetworks(spec)
	}
	var out []request
	for i, n := range c.GetNetworkInfos() {
		if !isolate.RequestsNetwork(n) {
			continue
		}
		name := cmp.Or(n.GetName(), Name)
		ports, err := mappings(n.GetPortMappings())
		if err != nil {
			return nil, fmt.Errorf("network_infos[%d]: %w", i, err)
		}
		for _, o := range out {
			if o.name == name {
				return nil, fmt.Errorf("network_infos[%d]: network %q is joined twice", i, name)
			}
		}
		w := request{name: name, info: n, ports: ports}
		if w.name == Name { // on CNI networks, host ports are left to the plugin
			if err := checkPortsAllocated(ports, spec.Resources); err != nil {
				return nil, fmt.Errorf("network_infos[%d]: %w", i, err)
			}
		}
		out = append(out, w)
	}
	return out, nil
}

// requestedDockerNetworks returns the networks that a container of type DOCKER is to join. Mesos:
// src/docker/docker.cpp, RunOptions::create.
func requestedDockerNetworks(spec *isolate.Spec) ([]request, error) {
	d, infos := spec.Container.GetDocker(), spec.Container.GetNetworkInfos()
	info := &mesos.NetworkInfo{}
	switch d.GetNetwork() {
	case mesos.ContainerInfo_DockerInfo_NONE:
		return nil, rejectPortMappings(spec.Container)
	case mesos.ContainerInfo_DockerInfo_BRIDGE:
		if len(infos) > 0 {
			info = proto.CloneOf(infos[0])
		}
		info.Name = new(Name)
	case mesos.ContainerInfo_DockerInfo_USER:
		switch {
		case len(infos) != 1:
			return nil, fmt.Errorf("docker network USER requires exactly one entry in network_infos, got %d", len(infos))
		case infos[0].GetName() == "":
			return nil, errors.New("docker network USER needs the name of a network in network_infos")
		}
		info = proto.CloneOf(infos[0])
	}
	for _, m := range d.GetPortMappings() {
		info.PortMappings = append(info.PortMappings, &mesos.NetworkInfo_PortMapping{
			HostPort: m.HostPort, ContainerPort: m.ContainerPort, Protocol: m.Protocol,
		})
	}
	ports, err := mappings(info.GetPortMappings())
	if err == nil {
		err = checkPortsAllocated(ports, spec.Resources)
	}
	if err != nil {
		return nil, err
	}
	return []request{{name: info.GetName(), info: info, ports: ports}}, nil
}

// mapping is a port mapping from either NetworkInfo or DockerInfo.
type mapping interface {
	GetHostPort() uint32
	GetContainerPort() uint32
	GetProtocol() string
}

func mappings[M mapping](all []M) ([]bridge.Port, error) {
	var out []bridge.Port
	for i, m := range all {
		protocol := strings.ToLower(cmp.Or(m.GetProtocol(), "tcp"))
		if protocol != "tcp" && protocol != "udp" {
			return nil, fmt.Errorf("port_mappings[%d]: protocol %q is neither tcp nor udp", i, m.GetProtocol())
		}
		for name, port := range map[string]uint32{"host_port": m.GetHostPort(), "container_port": m.GetContainerPort()} {
			if port == 0 || port > 65535 {
				return nil, fmt.Errorf("port_mappings[%d]: %s %d is not a valid port", i, name, port)
			}
		}
		out = append(out, bridge.Port{Protocol: protocol, Host: uint16(m.GetHostPort()), Container: uint16(m.GetContainerPort())})
	}
	return out, nil
}

// checkPortsAllocated returns an error if a host port is not among the container's resources.
func checkPortsAllocated(ports []bridge.Port, have resource.Set) error {
	ranges := have.Ranges("ports")
	if len(ports) > 0 && len(ranges) == 0 {
		return errors.New("port mappings need resources of type ports")
	}
next:
	for _, p := range ports {
		for _, r := range ranges {
			if r.Begin <= uint64(p.Host) && uint64(p.Host) <= r.End {
				continue next
			}
		}
		return fmt.Errorf("port_mappings: host port %d is not among the task's resources", p.Host)
	}
	return nil
}

// rejectPortMappings returns an error if c has Docker port mappings. It is for containers that have no network to map
// ports to.
func rejectPortMappings(c *mesos.ContainerInfo) error {
	if len(c.GetDocker().GetPortMappings()) > 0 {
		return fmt.Errorf("port mappings need docker network BRIDGE or USER, not %s", c.GetDocker().GetNetwork())
	}
	return nil
}
