package compose

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"muster/deploy/e2e"
	"muster/deploy/testbed/hosts"
)

// shops is a voter in the cloud and two workers, with a Compose file.
type shops struct {
	t                   *testing.T
	cloud, shop1, shop2 *e2e.Site
	file                string
}

// startShops calls prepare before it starts each worker's daemon.
func startShops(t *testing.T, prepare func(*e2e.Site)) shops {
	dir := t.TempDir()
	e2e.NoError(t, hosts.Bridge("wan", e2e.InternetGateway+"/24"))
	c := &e2e.Company{T: t}
	for i, name := range []string{"cloud", "shop1", "shop2"} {
		site := e2e.PowerOn(t, dir, name, fmt.Sprint("198.18.0.", i+1), e2e.InternetGateway, nil)
		if c.All = append(c.All, site); i == 0 {
			site.InitCluster()
		} else {
			site.Join(c.All[0].Machine, "--role", "worker")
			prepare(site)
		}
		site.Start(site.Args...)
	}
	c.AwaitLeader()
	c.All[0].CLI("image", "push", e2e.ComposeImage(t))
	return shops{t, c.All[0], c.All[1], c.All[2], e2e.NewComposeProject(t).File}
}

// write replaces the Compose file, and returns the arguments of a command for it.
func (s shops) write(text string, args ...string) []string {
	const box = "x-box: &box {image: box, init: true, command: sleep 9999, x-muster: {shutdownDelaySeconds: 0}}\n"
	e2e.NoError(s.t, os.WriteFile(s.file, []byte(box+text), 0o644))
	return append([]string{"compose", "-f", s.file}, args...)
}

func (s shops) expectInContainer(service, node, script, want string) {
	s.t.Helper()
	got := string(s.cloud.CLI("service", "exec", service, "--node", node, "--", "sh", "-c", script))
	if strings.TrimSpace(got) != want {
		s.t.Errorf("%s on %s: %s: got %q, want %q", service, node, script, got, want)
	}
}

const databaseAndWorker = `
name: shop
x-common: &common
  image: box
  restart: always
  volumes: ["log:/log"]
  deploy: {placement: {constraints: [node.hostname == shop1]}}
services:
  db:
    <<: *common
    stop_grace_period: 2m
    healthcheck: {test: "test -e /tmp/ready", interval: 1s, start_period: 1m}
    command:
    - sh
    - -c
    - |
      trap 'busybox rm /tmp/ready; sleep 3; echo db-flushed >>/log/events; exit' TERM
      sleep 3; httpd -h /tmp; echo db-ready >>/log/events; : >/tmp/ready; sleep 9999 & wait
  worker:
    <<: *common
    depends_on: {db: {condition: service_healthy}}
    command:
    - sh
    - -c
    - |
      query() { wget -qO- http://db/ready >>/log/events 2>&1 && echo $$1 >>/log/events; }
      trap 'sleep 1; query worker-stops; exit' TERM
      query worker-starts; sleep 9999 & wait
volumes: {log: {}}
`

func TestComposeRebootFollowsDependencies_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	s := startShops(t, func(*e2e.Site) {})
	s.cloud.CLI(s.write(databaseAndWorker, "up")...)
	var log string
	e2e.NoError(t, filepath.WalkDir(s.shop1.Node.Dir+"/group-volumes", func(path string, _ fs.DirEntry, err error) error {
		if filepath.Base(path) == "events" {
			log = path
		}
		return err
	}))
	expectEvents := func(want string) {
		t.Helper()
		var got []byte
		e2e.Await(t, want, func() bool {
			var err error
			got, err = os.ReadFile(log)
			e2e.NoError(t, err)
			return strings.Count(string(got), "\n") >= strings.Count(want, "\n")
		})
		if string(got) != want {
			t.Fatalf("got the events\n%swant\n%s", got, want)
		}
		e2e.NoError(t, os.Truncate(log, 0))
	}
	reboot := func() {
		t.Helper()
		s.shop1.StopDaemon()
		s.shop1.AsRoot("node", "purge", "--grace", "1s") // as muster-tasks.service does
		expectEvents("worker-stops\ndb-flushed\n")
		s.shop1.Reboot()
		expectEvents("db-ready\nworker-starts\n")
	}
	expectEvents("db-ready\nworker-starts\n")
	reboot()
	e2e.Await(t, "the reboot in the node's history", func() bool {
		return strings.Contains(string(s.cloud.CLI("node", "show", "shop1")), "machine rebooted")
	})
	s.cloud.StopDaemon()
	reboot()
}

// ownEtc gives a machine a time zone of its own, and a simulated GPU.
const ownEtc = `
mkdir /var/lib/etc /var/lib/work /var/lib/nas
mount -t overlay -o lowerdir=/etc,upperdir=/var/lib/etc,workdir=/var/lib/work none /etc
rm -f /etc/localtime /etc/fstab /etc/resolv.conf; touch /etc/resolv.conf
hostname >/etc/localtime
echo nas:/ /var/lib/nas nfs >/etc/fstab
mkdir -p /etc/cdi
cat >/etc/cdi/gpu.yaml <<CDI
cdiVersion: 0.6.0
kind: example.com/gpu
devices: [{name: "0", containerEdits: {deviceNodes: [{path: /dev/gpu0, hostPath: /dev/zero}]}}]
CDI`

const usersOfHost = `
name: host
services:
  clock:
    <<: *box
    volumes: ["/etc/localtime:/etc/localtime:ro", "data:/data"]
    deploy: {mode: global, placement: {constraints: [node.labels.kind == shop]}}
  exporter: {<<: *box, network_mode: host, pid: host, cap_drop: [NET_RAW], command: httpd -f -p 9100 -h /data}
  scraper:
    <<: *box
    extra_hosts: ["node:host-gateway"]
    deploy: {placement: {constraints: [node.hostname == shop2]}}
  model: {<<: *box, gpus: all}
volumes: {data: {}}
`

const userOfShare = `
name: late
services: {db: {<<: *box, volumes: ["nas:/nas"], deploy: {placement: {constraints: [node.hostname == shop1]}}}}
volumes: {nas: {driver_opts: {type: none, o: bind, device: /var/lib/nas}, x-muster: {scope: node}}}
`

func TestComposeHostIsTheContainersNode_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	s := startShops(t, func(shop *e2e.Site) {
		e2e.NoError(t, shop.Shell(ownEtc))
		if shop.Name == "shop1" {
			shop.Args = []string{"--resources", "gpus:1", "--host-path-volumes", "/var/lib/nas"}
		}
	})
	s.cloud.CLI("node", "set", "--node", "shop1", "--node", "shop2", "--label", "kind=shop")
	up := s.write(usersOfHost, "up")
	_, err := s.cloud.TryCLI(up...)
	allow := strings.Fields(settingsCommand.FindString(fmt.Sprint(err)))
	if len(allow) == 0 {
		t.Fatalf("up: got %v, want the command that allows pid: host", err)
	}
	s.cloud.CLI(allow[1:]...)
	s.cloud.CLI(up...)
	pids, err := os.Readlink("/proc/self/ns/pid")
	e2e.NoError(t, err)
	s.expectInContainer("host/exporter", "shop2", "busybox readlink /proc/self/ns/pid", pids)
	s.expectInContainer("host/scraper", "shop2", "wget -qO- http://node:9100/seed", "seed,")
	s.expectInContainer("host/model", "shop1", "busybox head -c 3 /dev/gpu0 | busybox wc -c", "3")
	for _, node := range []string{"shop1", "shop2"} {
		s.expectInContainer("host/clock", node, "cat /etc/localtime", node)
	}

	s.cloud.RunInTerminal(s.write(usersOfHost, "run", "clock", "sh")...).AwaitScreen("one of shop1, shop2 with --node")
	run := s.cloud.StartCLI(s.write(usersOfHost, "run", "--rm", "clock", "cat", "/etc/localtime")...)
	if run.Wait() != 0 || !strings.Contains(run.Stderr.String(), "using the data of clock on "+run.Stdout.String()) {
		t.Errorf("run has not named its node %q:\n%s", run.Stdout.String(), run.Stderr.String())
	}
	for _, change := range [][]string{
		{"node", "set", "shop2", "--label", "kind=store"},
		{"node", "set", "shop2", "--pool", "shops"},
		s.write(strings.Replace(usersOfHost, "labels.kind == shop", "hostname == shop1", 1), "up"),
	} {
		terminal := s.cloud.RunInTerminal(change...)
		terminal.AwaitScreen("stops /host/clock on ")
		terminal.AwaitScreen("[y/N]")
		if terminal.SendKeys("n\n", ""); terminal.Wait() == 0 {
			t.Errorf("%v has succeeded without consent:\n%s", change, terminal.Screen())
		}
	}
	s.expectInContainer("host/clock", "shop2", "echo runs", "runs")

	s.cloud.CLI(s.write(userOfShare, "up", "--wait=false")...)
	s.cloud.AwaitOutput("service show late/db", e2e.Succeeds, "/var/lib/nas is not mounted")
	e2e.NoError(t, s.shop1.Shell("mount -t tmpfs none /var/lib/nas; echo shared >/var/lib/nas/file"))
	s.cloud.AwaitOutput("service exec late/db -- cat /nas/file", e2e.Succeeds, "shared")
}
