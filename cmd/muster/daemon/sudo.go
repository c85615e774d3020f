package daemon

import (
	"os"
	"os/exec"
	"path/filepath"

	"al.essio.dev/pkg/shellescape"
)

// sudoMuster returns the beginning of a command line that runs muster as root, in the way that the user has done it.
func sudoMuster() string {
	if sudoPrefix() == "" {
		return "muster"
	}
	binary, err := os.Executable()
	if err != nil {
		return "sudo muster"
	}
	return "sudo " + nameForSudo(binary)
}

// nameForSudo returns the full path of an installed binary if sudo would not find it by its name. This process has
// sudo's PATH, which on RHEL lacks /usr/local/bin.
func nameForSudo(binary string) string {
	_, err := exec.LookPath("muster")
	if err == nil || filepath.Base(binary) != "muster" {
		return "muster"
	}
	return shellescape.Quote(binary)
}
