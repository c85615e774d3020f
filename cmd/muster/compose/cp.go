package compose

import (
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/compose/localdata"
	"muster/cmd/muster/resolve"
	"muster/cmd/muster/taskclient"
	"muster/isolate/filecopy"
	"muster/isolate/session"
	"muster/node/client"
)

// copier copies files between this machine and containers.
type copier struct {
	cmd                 *cobra.Command
	nodes               *client.Client
	source, destination string
	owners, follow      bool
	number              int
}

func cpCommand(files *projectFiles) *cobra.Command {
	var p copier
	run := func(c *cobra.Command, nodes *client.Client, args []string) error {
		p.cmd, p.nodes = c, nodes
		return p.run(files, args)
	}
	c := cli.ServiceCommand("cp SOURCE DESTINATION", "Copy files to or from a service's running containers",
		cli.ExactArgs("SOURCE", "DESTINATION"), run)
	c.Long = `One argument is SERVICE:PATH. The other is a local path, or - for a tar archive on standard input or output.
A SOURCE that ends in /. stands for the entries of that directory. The image needs neither a shell nor tar.`
	c.Example = `  muster compose cp db:/tmp/shop.sql .
  muster compose cp ./uploads/. web:/srv/uploads`
	c.Flags().BoolVarP(&p.owners, "archive", "a", false, "keep the owners of the files that are copied to a container")
	c.Flags().BoolVarP(&p.follow, "follow-link", "L", false, "if SOURCE is a symbolic link, copy its target")
	c.Flags().IntVar(&p.number, "index", 0, "number of the replica, from 1 (default: from the first, or to all)")
	resolve.AddSelectors(c)
	return c
}

// splitCopyArgument splits SERVICE:PATH. The name is empty for a local path.
func splitCopyArgument(arg string) (name, path string) {
	name, path, found := strings.Cut(arg, ":")
	if !found || filepath.IsAbs(arg) || strings.HasPrefix(arg, ".") {
		return "", arg
	}
	return name, path
}

func (p *copier) run(files *projectFiles, args []string) error {
	var from, to string
	from, p.source = splitCopyArgument(args[0])
	to, p.destination = splitCopyArgument(args[1])
	if (from == "") == (to == "") || p.source == "" || p.destination == "" {
		return fmt.Errorf("got %q and %q, expected one SERVICE:PATH and one local path", args[0], args[1])
	}
	list, err := findRunning(p.cmd, p.nodes, files, from+to, p.number)
	switch {
	case err != nil:
		return err
	case from != "":
		return p.download(pickFirst(p.cmd, list))
	case p.source == "-" && len(list) > 1:
		return errors.New("standard input can be copied to only one replica: use --index or --node")
	}
	for _, c := range list {
		if err := p.upload(c); err != nil {
			return err
		}
	}
	return nil
}

func (p *copier) download(c container) error {
	pack := func(w io.Writer) error {
		return p.runHelper(c, nil, w, session.Pack, p.source, strconv.FormatBool(p.follow))
	}
	if p.destination == "-" {
		return pack(p.cmd.OutOrStdout())
	}
	return pipe(pack, func(r io.Reader) error { return filecopy.Unpack(r, p.destination, filecopy.Name(p.source), false) })
}

func (p *copier) upload(c container) error {
	name := filecopy.Contents
	unpack := func(r io.Reader) error {
		return p.runHelper(c, r, io.Discard, session.Unpack, p.destination, name, strconv.FormatBool(p.owners))
	}
	if p.source == "-" {
		return unpack(p.cmd.InOrStdin())
	}
	name = filecopy.Name(p.source)
	return pipe(func(w io.Writer) error { return filecopy.Pack(w, p.source, p.follow) }, unpack)
}

func (p *copier) runHelper(c container, in io.Reader, out io.Writer, args ...string) error {
	var message strings.Builder
	s := taskclient.Session{BuiltIn: session.Helper, Args: args, User: "root", Stdin: in, Stdout: out, Stderr: &message}
	err := c.run(p.cmd, p.nodes, s)
	if _, exited := errors.AsType[cli.ExitStatus](err); exited {
		return fmt.Errorf("%s: %.1000s", c.Name, strings.TrimSpace(strings.TrimPrefix(message.String(), "muster-shim:")))
	}
	return err
}

// pipe is localdata.Pipe for a reader that may leave the end of an archive unread.
func pipe(write func(io.Writer) error, read func(io.Reader) error) error {
	return localdata.Pipe(write, func(r io.Reader) (err error) {
		if err = read(r); err == nil {
			_, err = io.Copy(io.Discard, r)
		}
		return err
	})
}
