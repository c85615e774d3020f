package fleet

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
	"muster/deploy/testbed/hosts"
)

// An admin operates a head office and two shops from a laptop, without logging in to any machine. Each step can also
// run alone, and leaves three healthy nodes behind.
func TestFleetIsOperatedFromALaptop_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	f := newFleet(t)
	for _, step := range []struct {
		name string
		run  func(*fleet)
	}{
		{"status", func(f *fleet) { f.awaitOutput(`shop2 .* up .* shops +shop=shop2`, "node", "list") }},
		{"settings", (*fleet).changeSettings},
		{"rollouts", (*fleet).rollOutBySite},
		{"diagnose", (*fleet).diagnoseNodes},
		{"table", (*fleet).findFailingShop},
		{"port-forward", (*fleet).forwardPorts},
		{"failures", (*fleet).reportFailures},
		{"git", (*fleet).applyFromGit},
		{"upgrade", (*fleet).upgradeNodes},
		{"replace", (*fleet).replaceMachine},
	} {
		if only := os.Getenv("FLEET_STEP"); only == "" || only == step.name {
			t.Log("step", step.name)
			step.run(f)
		}
	}
}

// fleet is a secured cluster with a voter at the head office. The workers shop1 and shop2 are behind NAT, in the pool
// "shops", and have their names in the label "shop".
type fleet struct {
	t      *testing.T
	dir    string
	office *e2e.Site
	shops  []*e2e.Site
	laptop *e2e.Machine
	env    []string // additional variables for commands on the laptop
}

func newFleet(t *testing.T) *fleet {
	f := &fleet{t: t, dir: t.TempDir()}
	e2e.NoError(t, hosts.Bridge("wan", e2e.InternetGateway+"/24"))
	f.laptop = e2e.NewMachine(t, f.dir, "laptop", "198.18.0.99")
	f.office = f.powerOn("hq", "198.18.0.1", e2e.InternetGateway, nil)
	created := string(f.office.AsRoot("init", "--admin", "admin"))
	f.office.Args = []string{"--voters", "1"}
	f.office.Start(f.office.Args...)
	f.awaitOutput("Logged in", "login", "https://"+f.office.Address+":5050",
		"--fingerprint", regexp.MustCompile(`sha256:\S+`).FindString(created),
		"--token", regexp.MustCompile(`muster_\S+`).FindString(created))
	f.awaitOutput("hq", "node", "resources") // creating a token needs a leader
	for i, name := range []string{"shop1", "shop2"} {
		router, err := hosts.Router(f.dir, name+"-nat", fmt.Sprintf("198.18.0.%d/24", i+2), "wan")
		shop := f.powerOn(name, "192.168.1.10", "192.168.1.1", e2e.AdoptHost(t, router, err))
		var join struct{ Token string }
		e2e.ParseJSON(t, []byte(f.run("token", "create", "--role", "worker", "--pool", "shops", "--label", "shop="+name,
			"-o", "json")), &join)
		shop.AsRoot("join", join.Token)
		shop.Start()
		f.shops = append(f.shops, shop)
		f.awaitOutput(name, "node", "resources")
	}
	return f
}

func (f *fleet) powerOn(name, address, gateway string, router *hosts.Host) *e2e.Site {
	return e2e.PowerOn(f.t, f.dir, name, address, gateway, router)
}

// try runs a muster command on the laptop. The error includes the command's standard error.
func (f *fleet) try(args ...string) (string, error) {
	home := filepath.Join(f.dir, "home")
	command := f.laptop.Node.Command(args...)
	command.Env = append(os.Environ(), "HOME="+home, "XDG_CONFIG_HOME="+home)
	command.Env = append(command.Env, f.env...)
	out, err := testbed.Output(context.Background(), f.laptop.Host, command)
	if err != nil {
		err = fmt.Errorf("muster %v: %w", args, err)
	}
	return string(out), err
}

func (f *fleet) run(args ...string) string {
	f.t.Helper()
	out, err := f.try(args...)
	e2e.NoError(f.t, err)
	return out
}

// awaitOutput repeats a command on the laptop until its output matches a regular expression. It returns the submatches.
func (f *fleet) awaitOutput(pattern string, args ...string) (match []string) {
	f.t.Helper()
	_, err := e2e.Retry(f.t, "output that matches "+pattern, func() (any, error) {
		out, err := f.try(args...)
		if match = regexp.MustCompile(pattern).FindStringSubmatch(out); match != nil {
			return nil, nil
		}
		return nil, fmt.Errorf("got %q and the error %v", out, err)
	})
	e2e.NoError(f.t, err)
	return match
}
