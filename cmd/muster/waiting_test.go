package main

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

// notInWaitingTable says why the end-to-end test of waiting commands omits a command, or all commands below it.
var notInWaitingTable = map[string]string{
	"compose run":   "its session ends with its connection, and the node then kills the command",
	"kubernetes":    "it needs a Kubernetes cluster",
	"node logs":     "it is one stream from one node",
	"node reboot":   "it restarts voters, which waits for the killed one",
	"node restart":  "as for node reboot",
	"node settings": "as for node reboot",
	"upgrade":       "as for node reboot",
	"rollout":       "as for node reboot; the table has the promotion of a service",
	"volume":        "it needs a backup or a lost volume, and waits as service move or service run does",
}

func TestEveryWaitingCommandIsTestedWithAKilledNode(t *testing.T) {
	const file = "../../deploy/e2e/services/waiting_test.go"
	table, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	table = regexp.MustCompile(` -f \S+`).ReplaceAll(table, nil)
	for _, c := range visibleCommands(fullRoot()) {
		name := strings.TrimPrefix(c.CommandPath(), "muster ")
		covered := strings.Contains(string(table), `{"`+name+" ") || strings.Contains(string(table), `{"`+name+`"`)
		for omitted := range notInWaitingTable {
			covered = covered || strings.HasPrefix(name+" ", omitted+" ")
		}
		for _, flag := range []string{"wait", "detach", "follow"} {
			if c.Flags().Lookup(flag) != nil && !covered {
				t.Errorf("muster %s has --%s: add it to %s, or to notInWaitingTable", name, flag, file)
			}
		}
	}
}
