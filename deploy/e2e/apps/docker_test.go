//go:build release && soak

package apps

import (
	"fmt"
	"os/exec"
	"testing"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
)

func TestCatalogueInDocker(t *testing.T) {
	_, err := testbed.Output(t.Context(), nil, exec.Command("../testdata/install-docker.sh"))
	e2e.NoError(t, err)
	runSelected(t, startDocker)
}

// dockerEngine is one machine with Docker.
type dockerEngine struct {
	*e2e.Docker
	t    *testing.T
	ipv6 bool
}

func startDocker(t *testing.T, config machineConfig) engine {
	script := config.bootScript + "\nmount --make-rshared /" // as systemd does; rslave needs it
	var flags []string
	if config.ipv6 {
		flags = []string{"--experimental", "--ip6tables"} // otherwise IPv6 clients appear with the bridge's address
	}
	d := dockerEngine{e2e.StartDockerWith(t, script, flags...), t, config.ipv6}
	d.connect()
	return d
}

// connect attaches the machine to the test's bridge. The fixed MAC address keeps the ARP cache valid after a reboot.
func (d dockerEngine) connect() {
	e2e.NoError(d.t, d.shell(`ip link add "docker$1" master wan up type veth peer eth0 address 02:00:00:00:00:01 netns "$1"
nsenter --net --target "$1" sh -ec "ip address add $2/24 dev eth0; ip link set eth0 up"`, fmt.Sprint(d.PID()), nodeAddress))
	if d.ipv6 {
		e2e.NoError(d.t, d.shell(`nsenter --net --target "$1" ip address add "$2/64" dev eth0 nodad`,
			fmt.Sprint(d.PID()), nodeAddress6))
	}
}

func (d dockerEngine) shell(script string, args ...string) error {
	cmd := exec.Command("sh", append([]string{"-ec", script, "sh"}, args...)...)
	cmd.Env = d.Environment()
	_, err := testbed.Output(d.t.Context(), nil, cmd)
	return err
}

func (d dockerEngine) environment() []string {
	return append(d.Environment(), "ENGINE=docker", "OTHER_NODES=",
		"COMPOSE="+d.Tools+"/compose/bin/docker-compose --progress quiet")
}

func (d dockerEngine) loadImage(dir string) error {
	return d.shell(`tar -cC "$1" . | "$2/usr/bin/docker" load`, dir, d.Tools)
}

func (d dockerEngine) crashDaemons() { d.CrashDaemon() }

func (d dockerEngine) reboot() {
	d.Reboot()
	d.connect()
}
