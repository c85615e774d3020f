package main

import (
	"cmp"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
)

const restartsNodes = "it restarts nodes, which disturbs the other commands or waits for the killed voter"

// notInWaitingTable says why the end-to-end test of waiting commands omits a command, or all commands below it.
var notInWaitingTable = map[string]string{
	"compose run":              "its session ends with its connection, and the node then kills the command",
	"kubernetes":               "it needs a Kubernetes cluster",
	"node reboot":              restartsNodes,
	"node restart":             restartsNodes,
	"node settings":            restartsNodes,
	"upgrade":                  restartsNodes,
	"rollout cancel":           restartsNodes,
	"rollout pause":            restartsNodes,
	"rollout promote":          restartsNodes + "; the table has the promotion of a service",
	"rollout rollback":         restartsNodes,
	"rollout skip":             restartsNodes,
	"rollout status":           restartsNodes,
	"rollout resume":           "it waits as rollout promote does",
	"service move --rebalance": "it needs a node that joins after the deployment",
	"volume":                   "it needs a backup or a lost volume, and waits as service move or service run does",
}

// waitingSpellings returns the commands and forms below c that have a flag for waiting, as the help spells them.
func waitingSpellings(c *cobra.Command) (names []string) {
	hasFlag := func(name string) bool { return c.Flags().Lookup(name) != nil }
	if slices.ContainsFunc([]string{"wait", "detach", "follow"}, hasFlag) {
		names = append(names, cmp.Or(c.Annotations[cli.ReplacedBy], strings.TrimPrefix(c.CommandPath(), "muster ")))
	}
	for _, sub := range c.Commands() {
		if !c.Hidden || sub.Annotations[cli.ReplacedBy] != "" { // the others have a visible copy
			names = append(names, waitingSpellings(sub)...)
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
	for _, name := range waitingSpellings(fullRoot()) {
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
