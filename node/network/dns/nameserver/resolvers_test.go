package nameserver

import (
	"context"
	"fmt"
	"maps"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"muster/isolate/isolatetest"
)

// lookupVariable is an environment variable that makes the test binary act as a DNS client. The binary then prints the
// first address of each name in its arguments, or "-" if the lookup fails.
const lookupVariable = "MUSTER_TEST_LOOKUP"

func TestMain(m *testing.M) {
	if os.Getenv(lookupVariable) == "" {
		os.Exit(m.Run())
	}
	for _, name := range os.Args[1:] {
		// A failed lookup returns no addresses.
		addresses, _ := (&net.Resolver{PreferGo: true}).LookupHost(context.Background(), name)
		fmt.Println(append(addresses, "-")[0])
	}
}

// resolverCommands returns a command for each resolver library that is installed.
func resolverCommands(t *testing.T) map[string][]string {
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	const getent = `for name; do set -- $(getent ahosts "$name"); echo "${1:--}"; done`
	all := map[string][]string{"Go": {"env", lookupVariable + "=1", self}, "glibc": {"sh", "-c", getent, "sh"}}
	if _, err := exec.LookPath("javac"); err != nil {
		t.Logf("Java is not tested: %v", err)
	} else {
		all["Java"] = []string{"java", "-XX:TieredStopAtLevel=1", "testdata/Lookup.java"}
	}
	if _, err := exec.LookPath("musl-gcc"); err != nil {
		t.Logf("musl is not tested: %v", err)
		return all
	}
	all["musl"] = []string{filepath.Join(t.TempDir(), "lookup")}
	out, err := exec.Command("musl-gcc", "-static", "-o", all["musl"][0], "testdata/lookup.c").CombinedOutput()
	if err != nil {
		t.Fatalf("musl-gcc: %v\n%s", err, out)
	}
	return all
}

func TestResolverLibrariesFindShortNames(t *testing.T) {
	if isolatetest.RerunInNetworkNamespace(t) {
		return
	}
	cfg := Config{Address: localhost, ResolvConf: resolvConf(t, runUpstream(t)), Dir: t.TempDir(), ClusterNetwork: true}
	runServer(t, cfg, exampleRecords(1))
	// Write the resolv.conf of a task in the group /shop. The long timeout allows for overloaded test machines.
	file := filepath.Join(t.TempDir(), "resolv.conf")
	text := "nameserver 127.0.0.153\nsearch shop.muster muster lan\noptions timeout:30\n"
	if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	want := map[string]string{
		"db":                                   "10.214.0.1",
		"db.shop.muster":                       "10.214.0.1",
		"0.db.shop.muster":                     "10.213.2.7",
		"web.marathon.l4lb.thisdcos.directory": "10.214.0.4",
		"driver.spark.mesos":                   "10.213.2.1",
		"till3":                                "10.213.2.1",
		"unlisted.example.org":                 "10.213.5.1",
		"idle":                                 "10.214.0.3",    // a service, although /shop/idle is a group
		"shop":                                 "192.168.1.201", // a LAN host, although /shop is a group
		"printer":                              "192.168.1.200",
		"example.org":                          "203.0.113.1", // not the service /org/example
		"missing":                              "-",
		"0.db":                                 "10.213.2.7",
	}
	names := slices.Sorted(maps.Keys(want))
	for library, command := range resolverCommands(t) {
		out, err := exec.Command("unshare", slices.Concat([]string{
			"--mount", "--propagation", "private", "sh", "-c", `mount --bind "$0" /etc/resolv.conf && exec "$@"`, file,
		}, command, names)...).Output()
		got := strings.Fields(string(out))
		if err != nil || len(got) != len(names) {
			t.Fatalf("%s: got %q, %v; want %d lines", library, out, err, len(names))
		}
		for i, name := range names {
			address := want[name]
			if library == "musl" && name == "0.db" {
				address = "-" // musl does not search for a name that contains a dot
			}
			if got[i] != address {
				t.Errorf("%s resolves %s to %s, want %s", library, name, got[i], address)
			}
		}
	}
}
