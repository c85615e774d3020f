package migrate

import (
	"errors"
	"io/fs"
	"os"
	"slices"
	"strings"

	"muster/isolate/lib/durable"
	"muster/node/config"
)

// pinMachineResolver keeps serving DNS to a machine that was pointed at muster's default address before 0.3.0. Since
// then, muster leaves an address in the machine's resolv.conf to another resolver, unless the setting dns names it.
func pinMachineResolver(node config.Config) (bool, error) {
	return pinResolverOf("/etc/resolv.conf", node)
}

// pinResolverOf finds the evidence in the resolv.conf that such a release gave to its tasks. That file lists muster's
// address, followed by a copy of the machine's file.
func pinResolverOf(machineFile string, node config.Config) (bool, error) {
	tasksFile := node.NetworkDir() + ".resolv.conf"
	text, err := readOptionalText(tasksFile)
	servers := nameServersIn(text)
	if err != nil || len(servers) == 0 || !slices.Contains(servers[1:], servers[0]) {
		return false, err
	}
	machineText, err := readOptionalText(machineFile)
	if err != nil {
		return false, err
	}
	if slices.Contains(nameServersIn(machineText), servers[0]) {
		if err := addSavedSettings(node, map[string]string{"dns": servers[0]}); err != nil {
			return false, err
		}
	}

	// Remove the evidence, so that the setting does not return. The file stays, because a running pod mounts it in each
	// new container.
	_, machineCopy, _ := strings.Cut(text, "\n")
	lines := slices.DeleteFunc(slices.Collect(strings.Lines(machineCopy)), func(line string) bool {
		return slices.Contains(nameServersIn(line), servers[0])
	})
	return true, durable.WriteFile(tasksFile, []byte("nameserver "+servers[0]+"\n"+strings.Join(lines, "")), 0o644)
}

func readOptionalText(file string) (string, error) {
	text, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	return string(text), err
}

func nameServersIn(resolvConf string) (addresses []string) {
	for line := range strings.Lines(resolvConf) {
		if words := strings.Fields(line); len(words) > 1 && words[0] == "nameserver" {
			addresses = append(addresses, words[1])
		}
	}
	return addresses
}
