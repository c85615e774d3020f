package taskclient

import (
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/isolate/filecopy"
	"muster/isolate/session"
)

// Copy copies files between this machine and a container, with the arguments of `docker cp`.
type Copy struct {
	User string // reads or writes the container's files [the task's user]

	// Set by ParseArgs.
	Target   string // the name in front of the container's path
	Download bool

	source, destination string
	owners, follow      bool
}

// AddFlags adds --archive and --follow-link.
func (p *Copy) AddFlags(c *cobra.Command) {
	c.Flags().BoolVarP(&p.owners, "archive", "a", false, "keep the owners of the files that are copied to a container")
	c.Flags().BoolVarP(&p.follow, "follow-link", "L", false, "if SOURCE is a symbolic link, copy its target")
}

// ParseArgs parses a local path and a NAME:PATH, in either order. An error uses placeholder for NAME.
func (p *Copy) ParseArgs(placeholder, source, destination string) error {
	download := isContainerPath(source)
	upload := isContainerPath(destination)
	if !download && !upload { // a full ID, as in /shop/web:/tmp, looks like a local path
		download = strings.HasPrefix(source, "/") && strings.Contains(source, ":")
		upload = strings.HasPrefix(destination, "/") && strings.Contains(destination, ":")
	}

	p.Download = download
	if download {
		p.Target, p.source, _ = strings.Cut(source, ":")
		p.destination = destination
	} else {
		p.Target, p.destination, _ = strings.Cut(destination, ":")
		p.source = source
	}
	if download == upload || p.source == "" || p.destination == "" {
		return fmt.Errorf("got %q and %q, expected one %s:PATH and one local path", source, destination, placeholder)
	}
	return nil
}

func isContainerPath(arg string) bool {
	return strings.Index(arg, ":") > 0 && !filepath.IsAbs(arg) && !strings.HasPrefix(arg, ".")
}

// ReadsStdin reports whether the source is an archive on standard input.
func (p *Copy) ReadsStdin() bool { return !p.Download && p.source == "-" }

// Run copies the files from or to a container. Errors refer to the container by name.
func (p *Copy) Run(c *cobra.Command, container Container, name string) error {
	runHelper := func(in io.Reader, out io.Writer, args ...string) error {
		var message strings.Builder
		s := Session{BuiltIn: session.Helper, Args: args, User: p.User, Stdin: in, Stdout: out, Stderr: &message}
		err := ExitStatus(container.Run(c.Context(), s))
		if _, exited := errors.AsType[cli.ExitStatus](err); exited {
			reason := strings.TrimPrefix(message.String(), "muster-shim:")
			return fmt.Errorf("%s: %.1000s", name, strings.TrimSpace(reason))
		}
		return err
	}
	if p.Download {
		return p.download(runHelper, c.OutOrStdout())
	}
	return p.upload(runHelper, c.InOrStdin())
}

// A helperFunc runs session.Helper in a container.
type helperFunc func(in io.Reader, out io.Writer, args ...string) error

func (p *Copy) download(runHelper helperFunc, stdout io.Writer) error {
	pack := func(w io.Writer) error {
		return runHelper(nil, w, session.Pack, p.source, strconv.FormatBool(p.follow))
	}
	if p.destination == "-" {
		return pack(stdout)
	}
	unpack := func(r io.Reader) error { return filecopy.Unpack(r, p.destination, filecopy.Name(p.source), false) }
	return pipeArchive(pack, unpack)
}

func (p *Copy) upload(runHelper helperFunc, stdin io.Reader) error {
	name := filecopy.Contents
	unpack := func(r io.Reader) error {
		return runHelper(r, io.Discard, session.Unpack, p.destination, name, strconv.FormatBool(p.owners))
	}
	if p.ReadsStdin() {
		return unpack(stdin)
	}
	name = filecopy.Name(p.source)
	return pipeArchive(func(w io.Writer) error { return filecopy.Pack(w, p.source, p.follow) }, unpack)
}

// pipeArchive is filecopy.Pipe for a reader that may leave the end of an archive unread.
func pipeArchive(write func(io.Writer) error, read func(io.Reader) error) error {
	return filecopy.Pipe(write, func(r io.Reader) error {
		if err := read(r); err != nil {
			return err
		}
		_, err := io.Copy(io.Discard, r)
		return err
	})
}
