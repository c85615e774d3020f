package daemon

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

// forgetProgram lets go of what this process has mapped of its program, which grows with all that it does. Most
// of that it needs seldom, and on a small machine the kernel makes room first of what nobody has mapped. What is
// used comes back.
func forgetProgram() {
	name, err := os.Readlink("/proc/self/exe")
	if err != nil {
		return
	}
	maps, err := os.Open("/proc/self/smaps")
	if err != nil {
		return
	}
	defer maps.Close()
	for _, part := range unwritten(name, maps) {
		_, _, _ = unix.Syscall(unix.SYS_MADVISE, part[0], part[1]-part[0], unix.MADV_DONTNEED) // where it may not, it stays
	}
}

// unwritten reads which parts of a program, from and to, are in memory as its file has them. One
// that may not be written to can have been: a loader fits addresses in before it takes the right
// away. What the process has of such a part alone is anonymous.
func unwritten(program string, smaps io.Reader) (parts [][2]uintptr) {
	var part [2]uintptr
	ours := false
	for lines := bufio.NewScanner(smaps); lines.Scan(); {
		line := lines.Text()
		var from, to uintptr
		var rights string
		if n, _ := fmt.Sscanf(line, "%x-%x %s", &from, &to, &rights); n == 3 {
			part, ours = [2]uintptr{from, to}, strings.HasSuffix(line, " "+program) && rights[1] == '-'
		} else if strings.HasPrefix(line, "Anonymous:") && ours && strings.Fields(line)[1] == "0" {
			parts = append(parts, part)
		}
	}
	return parts
}
