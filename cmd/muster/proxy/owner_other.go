//go:build !linux

package proxy

import (
	"errors"
	"fmt"
	"net"
	"os/exec"
	"strconv"
	"strings"
)

// socketOwner returns the user who has opened a local TCP connection. lsof prints a line uUID for each process, followed
// by a line nFROM->TO for each of its sockets.
func socketOwner(from, to *net.TCPAddr) (uid int, err error) {
	out, err := exec.Command("lsof", "-nP", "-Fun", "-iTCP@"+from.String()).Output()
	if err != nil {
		return 0, fmt.Errorf("lsof: %w", err)
	}
	user := ""
	for line := range strings.SplitSeq(string(out), "\n") {
		if id, ok := strings.CutPrefix(line, "u"); ok {
			user = id
		} else if line == fmt.Sprintf("n%s->%s", from, to) {
			return strconv.Atoi(user)
		}
	}
	return 0, errors.New("none of your processes has the connection")
}
