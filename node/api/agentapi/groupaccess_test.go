package agentapi

import (
	"testing"

	"muster/offers/mesos"
)

func TestOnlyLowPortsSysctlInOwnNetworkIsConfined(t *testing.T) {
	const lowPorts = "net.ipv4.ip_unprivileged_port_start=0"
	for _, c := range []struct {
		sysctl  string
		network *mesos.ContainerInfo_DockerInfo_Network
		want    bool
	}{
		{lowPorts, mesos.ContainerInfo_DockerInfo_BRIDGE.Enum(), false},
		{lowPorts, mesos.ContainerInfo_DockerInfo_HOST.Enum(), true},
		{lowPorts, nil, true},
		{"net.ipv4.ip_forward=1", mesos.ContainerInfo_DockerInfo_BRIDGE.Enum(), true},
	} {
		docker := &mesos.ContainerInfo_DockerInfo{
			Network: c.network, Parameters: []*mesos.Parameter{{Key: new("sysctl"), Value: &c.sysctl}},
		}
		if got := reachesNode(&mesos.ContainerInfo{Docker: docker}); got != c.want {
			t.Errorf("%s on network %v: got %v, want %v", c.sysctl, docker.GetNetwork(), got, c.want)
		}
	}
}
