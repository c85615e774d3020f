package cni

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"muster/offers/mesos"
)

func TestFindIgnoresNonConfigFiles(t *testing.T) {
	dir := t.TempDir()
	write := func(name, text string) {
		t.Helper()
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	of := func(bridge string) string {
		return `{"cniVersion":"0.4.0","name":"web","type":"bridge","bridge":"` + bridge + `"}`
	}
	write("10-web.bak", of("old"))
	write("10-web.conf", "\uFEFF"+of("new"))
	write("10-web.conf~", of("older"))
	n := Networks{Configs: dir}
	info := &mesos.NetworkInfo{IpAddresses: []*mesos.NetworkInfo_IPAddress{{Protocol: mesos.NetworkInfo_IPv4.Enum()}}}
	reported, err := n.Find("web", info)
	if err != nil || !strings.Contains(string(reported), `"bridge":"new"`) || !strings.Contains(string(reported), `"protocol":"IPv4"`) {
		t.Errorf("%s, %v", reported, err)
	}
	write("10-web-old.conf", of("old"))
	if _, err := n.Find("web", info); err == nil || !strings.HasSuffix(err.Error(), "several files in "+n.Configs+": 10-web-old.conf, 10-web.conf") {
		t.Error(err)
	}
}
