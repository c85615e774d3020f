package main

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

func TestUnknownSubcommandIsAnError(t *testing.T) {
	for line, wrong := range map[string]bool{
		"node": false, "node list": false, "node --help": false, "node lst": true, "token creat --ttl 1h": true, "": false,
		"run -- node lst": false, "nodes": false, "context -- a b": true,
	} {
		if err := checkSubcommand(root(), strings.Fields(line)); (err != nil) != wrong {
			t.Errorf("muster %s: %v", line, err)
		}
	}
}

// Every command supports -o json, except those that print raw task output, logs or files.
func TestCommandsPrintJSON(t *testing.T) {
	raw := map[string]bool{"muster daemon": true, "muster manual": true, "muster ingress-proxy": true, "muster port-forwarder": true}
	for _, command := range []string{"logs", "exec", "attach", "cp", "usage export"} {
		raw["muster task "+command] = true
	}
	for _, command := range []string{
		"completion", "completion bash", "completion fish", "completion powershell", "completion zsh",
		"node bundle", "node logs", "node shell", "task port-forward",
	} {
		raw["muster "+command] = true
	}
	for _, component := range []string{"node", "cni", "etcd", "api", "controller-manager", "scheduler"} {
		raw["muster kubernetes run "+component] = true
	}
	var check func(c *cobra.Command)
	check = func(c *cobra.Command) {
		for _, below := range c.Commands() {
			check(below)
		}
		if f := c.Flags().Lookup("output"); c.Runnable() && (f == nil || f.DefValue != "table") != raw[c.CommandPath()] {
			t.Errorf("%s: -o is %v", c.CommandPath(), f)
		}
	}
	check(root())
}
