package agent

import (
	"cmp"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"time"

	"muster/isolate/fsuser"
	"muster/node/agent/checkpoint"
	"muster/node/agent/limitation"
	"muster/node/agent/machine"
	"muster/node/agent/outputs"
	"muster/node/agent/sandbox"
	"muster/offers/mesos"
)

// Config of an Agent.
type Config struct {
	Dir        string            // work directory: checkpoints and sandboxes; must be set
	Name       string            // of the node, for commands that messages suggest [Hostname]
	Hostname   string            // as offers tell it [the machine's name]
	IP         string            // of the agent's HTTP API [127.0.0.1]
	TaskIP     func() string     // returns the current address of tasks in the host's network; must not block [IP]
	Port       int               // of the agent's HTTP API [5051]
	TLSOnly    bool              // that API rejects plain HTTP from other machines
	Local      string            // ip:port of that API as this machine's executors find it [IP and Port]
	Resources  string            // as "cpus:4;mem:8192" or JSON; what it does not name is detected [""]
	CPUs       int               // that tasks run on [all of the machine]
	Attributes string            // as "rack:a;zone:west" or JSON [""]
	Domain     *mesos.DomainInfo // region and zone [none]
	Retired    bool              // it is offered nothing: what an earlier agent has left runs on until it ends

	Ports limitation.PortRules // of tasks in the host's network
	GC    sandbox.Collection   // of sandboxes
	Disk  limitation.DiskRules // of sandboxes and persistent volumes
	Logs  outputs.Rules        // of what containers write

	Variables   map[string]string // that all containers have in their environment [none]
	SwitchUser  *bool             // run tasks as their user; must be off unless the daemon is root [on as root]
	KillGrace   time.Duration     // from SIGTERM to SIGKILL when nobody says otherwise [3s]
	RetryMin    time.Duration     // until an unacknowledged update is sent again, at first [10s]
	RetryMax    time.Duration     // and at last [10m]
	Concurrency int               // containers started, and ended, at a time [2 × CPUs]
	Completed   int               // completed tasks that are remembered [200]

	Registration   time.Duration // an executor that has not subscribed after it is ended [1m]
	Reregistration time.Duration // the same after this daemon was started again [15s]
	ShutdownGrace  time.Duration // an executor that is told to end has, unless it asks for another time [5s]
	Recovery       time.Duration // executors wait for a daemon that is away [15m]
	Authenticate   bool          // executors must show the token that they are given
	Tokens         Tokens        // makes these, and knows others that name an executor [made up, and no others]

	// NativeLibrary is the path of libmesos.so, for executors in Java [none].
	NativeLibrary string

	// Wrap stands between the checkpoints and their file, for tests that kill agents [nothing].
	Wrap func(checkpoint.File) checkpoint.File

	lookup func(name string) (uid, gid int, err error) // for tests
	bootID func() (string, error)                      // for tests
}

func (c Config) withDefaults() (Config, error) {
	if c.Dir == "" {
		return c, fmt.Errorf("agent: no work directory given")
	}
	dir, err := filepath.Abs(c.Dir)
	if err != nil {
		return c, fmt.Errorf("agent: work directory: %w", err)
	}
	c.Dir = dir
	if c.Hostname == "" {
		if c.Hostname, err = os.Hostname(); err != nil {
			return c, fmt.Errorf("agent: host name: %w", err)
		}
	}
	c.Name = cmp.Or(c.Name, c.Hostname)
	c.IP = cmp.Or(c.IP, "127.0.0.1")
	if ip := c.IP; c.TaskIP == nil {
		c.TaskIP = func() string { return ip }
	}
	c.Port = cmp.Or(c.Port, 5051)
	c.Local = cmp.Or(c.Local, net.JoinHostPort(c.IP, strconv.Itoa(c.Port)))
	if c.SwitchUser == nil {
		root := os.Geteuid() == 0
		c.SwitchUser = &root
	}
	c.KillGrace = cmp.Or(c.KillGrace, 3*time.Second)
	c.RetryMin = cmp.Or(c.RetryMin, 10*time.Second)
	c.RetryMax = cmp.Or(c.RetryMax, 10*time.Minute)
	c.Concurrency = cmp.Or(c.Concurrency, 2*runtime.NumCPU())
	c.Completed = cmp.Or(c.Completed, 200)
	c.Registration = cmp.Or(c.Registration, time.Minute)
	c.Reregistration = cmp.Or(c.Reregistration, 15*time.Second)
	c.ShutdownGrace = cmp.Or(c.ShutdownGrace, 5*time.Second)
	c.Recovery = cmp.Or(c.Recovery, 15*time.Minute)
	c.Ports.Interval = cmp.Or(c.Ports.Interval, 30*time.Second)
	c.GC = c.GC.WithDefaults()
	c.Disk = c.Disk.WithDefaults()
	if c.lookup == nil {
		c.lookup = lookupUser
	}
	if c.bootID == nil {
		c.bootID = machine.BootID
	}
	return c, nil
}

// lookupUser resolves a user's name. It rejects numbers, because ACLs allow users by name.
func lookupUser(name string) (uid, gid int, err error) {
	u, err := fsuser.Lookup(name)
	if err == nil && !fsuser.Known(name) {
		err = fmt.Errorf("unknown user %s", name)
	}
	return u.UID, u.GID, err
}
