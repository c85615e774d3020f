package apps

import (
	"fmt"
	"os"
	"syscall"
	"testing"

	"muster/deploy/e2e"
	"muster/deploy/testbed/hosts"
)

// cluster is a secured cluster of three machines with default settings.
type cluster struct {
	e2e.Company
	machineConfig
}

func startCluster(t *testing.T, config machineConfig) engine {
	var files syscall.Rlimit
	e2e.NoError(t, syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files))
	files.Cur = 1024 // the daemons inherit the soft limit of the systemd unit
	e2e.NoError(t, syscall.Setrlimit(syscall.RLIMIT_NOFILE, &files))

	c, dir := &cluster{e2e.Company{T: t}, config}, t.TempDir()
	var machines []*e2e.Machine
	for i := 1; i <= 3; i++ {
		site := e2e.PowerOn(t, dir, fmt.Sprint("node", i), fmt.Sprint("198.18.0.", i), e2e.InternetGateway, nil)
		c.All, machines = append(c.All, site), append(machines, site.Machine)
	}
	c.configureMachines()
	e2e.FormCluster(t, machines)
	c.AwaitLeader()
	return c
}

// configureMachines runs at each boot, before the daemons start.
func (c *cluster) configureMachines() {
	e2e.NoError(c.T, c.All[2].Shell(c.bootScript))
	if !c.ipv6 {
		return
	}
	for i, site := range c.All {
		e2e.NoError(c.T, site.Do(func() error { return hosts.SetLinkUp("eth0", fmt.Sprint(ipv6Prefix, i+1, "/64")) }))
		e2e.NoError(c.T, site.SetGateway(lanHost6))
	}
}

func (c *cluster) environment() []string {
	muster := "nsenter --net=" + c.All[0].Namespace + " " + e2e.Binary
	others := fmt.Sprintf("%s %s [%s2] [%[3]s3]", c.All[1].Address, c.All[2].Address, ipv6Prefix)
	return append(os.Environ(), "OTHER_NODES="+others,
		"ENGINE=muster", "MUSTER="+muster, "COMPOSE="+muster+" compose", "MUSTER_TOKEN="+c.All[0].Node.Token)
}

func (c *cluster) loadImage(dir string) error {
	_, err := c.All[0].TryCLI("image", "push", dir)
	return err
}

func (c *cluster) killDaemons() {
	for _, site := range c.All {
		site.Node.Kill()
	}
}

func (c *cluster) crashDaemons() {
	c.killDaemons()
	c.AwaitLeader()
}

func (c *cluster) reboot() {
	c.killDaemons()
	for _, site := range c.All {
		e2e.NoError(c.T, site.PowerOff())
		site.PowerOn()
	}
	c.configureMachines()
	c.AwaitLeader()
}
