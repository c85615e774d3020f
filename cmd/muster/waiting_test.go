package main

import (
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

const restartsNodes = "it restarts nodes, which disturbs the other commands or waits for the killed voter"

// notInWaitingTable says why the end-to-end test of waiting commands omits a command, or all commands below it.
var notInWaitingTable = map[string]string{
	"compose run":       "its session ends with its connection, and the node then kills the command",
	"compose cancel":    "it waits as compose up does",
	"compose rollback":  "it waits as compose up does",
	"kubernetes":        "it needs a Kubernetes cluster",
	"node reboot":       restartsNodes,
	"node restart":      restartsNodes,
	"node settings":     restartsNodes,
	"upgrade":           restartsNodes,
	"rollout":           restartsNodes,
	"service resize":    "it needs a history of usage, and waits as service scale does",
	"service resume":    "it waits as service promote does",
	"service rebalance": "it needs a node that joins after the deployment",
	"volume":            "it needs a backup or a lost volume, and waits as service move or service run does",
}

// waitingCommands returns the commands that have a flag for waiting.
func waitingCommands(top *cobra.Command) (names []string) {
	for _, c := range visibleCommands(top) {
		hasFlag := func(name string) bool { return c.Flags().Lookup(name) != nil }
		if slices.ContainsFunc([]string{"wait", "detach", "follow"}, hasFlag) {
			names = append(names, strings.TrimPrefix(c.CommandPath(), "muster "))
		}
	}
	return names
}

func TestEveryWaitingCommandIsTestedWithAKilledNode(t *testing.T) {
	const file = "../../deploy/e2e/services/waiting_test.go"
	table, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	table = regexp.MustCompile(` -f \S+`).ReplaceAll(table, nil)
	unused := maps.Clone(notInWaitingTable)
	for _, name := range waitingCommands(fullRoot()) {
		covered := regexp.MustCompile(`\{"` + name + `[ "]`).Match(table)
		for omitted := range notInWaitingTable {
			if !covered && strings.HasPrefix(name+" ", omitted+" ") {
				covered = true
				delete(unused, omitted)
			}
		}
		if !covered {
			t.Errorf("muster %s can wait: add it to %s, or to notInWaitingTable", name, file)
		}
	}
	for omitted := range unused {
		t.Errorf("remove %s from notInWaitingTable: it is tested, or does not wait", omitted)
	}
}
