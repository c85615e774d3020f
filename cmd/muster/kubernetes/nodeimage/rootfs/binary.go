package rootfs

import (
	"debug/elf"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
)

// Find returns the absolute path of a local binary. It searches searchDir unless that is empty, then the PATH, and then
// the sbin directories, which the PATH of an ordinary user often lacks, and those in which Fedora has catatonit.
func Find(searchDir, binary string) (string, error) {
	candidates := []string{binary}
	for _, dir := range []string{"/usr/sbin", "/sbin", "/usr/libexec/catatonit", "/usr/libexec/podman"} {
		candidates = append(candidates, dir+"/"+binary)
	}
	if searchDir != "" {
		candidates = slices.Insert(candidates, 0, searchDir+"/"+binary)
	}
	for _, candidate := range candidates {
		if file, err := exec.LookPath(candidate); err == nil {
			return filepath.Abs(file)
		}
	}
	return "", fmt.Errorf("%s is not installed", binary)
}

// AddBinaries adds local binaries to the directory dir of the image, and their shared libraries.
func (l *Layer) AddBinaries(dir string, binaries ...string) {
	for _, binary := range binaries {
		l.AddBinary(path.Join(dir, filepath.Base(binary)), binary)
	}
}

// AddBinary adds a local binary under the given name, and its shared libraries, which it returns.
func (l *Layer) AddBinary(name, binary string) []Library {
	file, err := Find(l.SearchDir, binary)
	if err != nil {
		l.recordError(err)
		return nil
	}
	libraries, err := l.findLibraries(file)
	if err != nil {
		l.recordError(fmt.Errorf("%s: %w", file, err))
		return nil
	}
	l.CopyFile(name, file, 0o755)
	for _, library := range libraries {
		l.CopyFile(library.Name, library.Source, 0o755)
	}
	return libraries
}

// AddBusybox adds BusyBox, and a link in /bin for each of its commands.
func (l *Layer) AddBusybox() {
	file, err := Find(l.SearchDir, "busybox")
	if err != nil {
		l.recordError(err)
		return
	}
	commands, err := l.command(file, "--list").Output()
	if err != nil {
		l.recordError(fmt.Errorf("%s --list: %w", file, err))
	}
	for command := range strings.FieldsSeq(string(commands)) {
		l.Symlink("/bin/"+command, "busybox")
	}
	l.AddBinary("/bin/busybox", file)
}

// A Library is a shared library or the dynamic loader.
type Library struct {
	Name   string // path in the image
	Source string // path on the local machine
}

func (l *Layer) findLibraries(file string) ([]Library, error) {
	f, err := elf.Open(file)
	if err != nil {
		return nil, fmt.Errorf("not a Linux binary: %w", err)
	}
	defer f.Close()
	if !slices.ContainsFunc(f.Progs, func(p *elf.Prog) bool { return p.Type == elf.PT_INTERP }) {
		return nil, nil
	}
	out, err := l.command("ldd", file).CombinedOutput()
	if err != nil {
		return nil, fmt.Errorf("list its shared libraries with ldd: %w: %s", err, strings.TrimSpace(string(out)))
	}
	return parseLibraries(string(out))
}

// command returns a command that loads the libraries of SearchDir, regardless of the user's loader settings.
func (l *Layer) command(name string, args ...string) *exec.Cmd {
	c := exec.Command(name, args...)
	c.Env = []string{"PATH=" + os.Getenv("PATH")}
	if l.SearchDir != "" {
		c.Env = append(c.Env, "LD_LIBRARY_PATH="+filepath.Join(l.SearchDir, "lib"))
	}
	return c
}

// parseLibraries parses the output of ldd. An image has no ld.so.cache, so all libraries are placed in the directory of
// the C library, which the loader always searches.
func parseLibraries(ldd string) ([]Library, error) {
	var libraries []Library
	dir := "/lib"
	for line := range strings.Lines(ldd) {
		line, _, _ = strings.Cut(strings.TrimSpace(line), " (0x")
		name, source, resolved := strings.Cut(line, " => ")
		switch {
		case strings.Contains(line, " not found"):
			return nil, fmt.Errorf("missing shared library: %s", line)
		case resolved:
			libraries = append(libraries, Library{name, source})
		case path.IsAbs(name):
			libraries = append(libraries, Library{name, name})
		}
		if strings.HasPrefix(name, "libc.") {
			dir = path.Dir(source)
		}
	}
	for i, library := range libraries {
		if !path.IsAbs(library.Name) {
			libraries[i].Name = path.Join("/", dir, library.Name)
		}
	}
	return libraries, nil
}
