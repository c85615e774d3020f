package tasks

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"

	"golang.org/x/sys/unix"
	"golang.org/x/term"
	"google.golang.org/protobuf/proto"

	"muster/node/client"
	"muster/offers/mesos"
)

// ownTerminal hands this process's terminal over to a container: what is typed goes to
// it unchanged. The ContainerInfo asks for a terminal of the same size.
func ownTerminal() (*mesos.ContainerInfo, func(), error) {
	fd := int(os.Stdin.Fd())
	if !term.IsTerminal(fd) {
		return nil, nil, errors.New("-t requires standard input to be a terminal")
	}
	columns, rows, err := term.GetSize(fd)
	if err != nil {
		return nil, nil, fmt.Errorf("failed to get the terminal size: %w", err)
	}
	before, err := term.MakeRaw(fd)
	if err != nil {
		return nil, nil, fmt.Errorf("failed to put the terminal in raw mode: %w", err)
	}
	size := &mesos.TTYInfo_WindowSize{Rows: proto.Uint32(uint32(rows)), Columns: proto.Uint32(uint32(columns))}
	info := &mesos.ContainerInfo{Type: mesos.ContainerInfo_MESOS.Enum(), TtyInfo: &mesos.TTYInfo{WindowSize: size}}
	return info, func() { _ = term.Restore(fd, before) }, nil // what is left of a terminal that is gone
}

// feed gives a container what is read here and, with a terminal, its size when that
// changes.
type feed struct {
	agent    *client.Client
	id       *mesos.ContainerID
	from     io.Reader // nil: nothing is read
	terminal bool
	size     bool            // the size is given at the beginning too: the container did not begin with it
	over     func(err error) // called when the agent takes no more, with why; may be nil
}

// begin goes on until ctx ends or the agent takes no more.
func (f feed) begin(ctx context.Context) error {
	in, err := f.agent.AttachInput(ctx, f.id)
	if err == nil && f.size {
		err = sizeOf(in)
	}
	if err != nil {
		return errors.Join(err, in.Close())
	}
	var read chan []byte
	if f.from != nil {
		read = make(chan []byte)
		go readAll(ctx, f.from, read)
	}
	sizes := make(chan os.Signal, 1)
	if f.terminal {
		signal.Notify(sizes, unix.SIGWINCH)
	}
	go func() {
		defer signal.Stop(sizes)
		send(ctx, in, read, sizes)
		if err := in.Close(); f.over != nil {
			f.over(err)
		}
	}()
	return nil
}

// readAll closes to at the end of from, not at that of ctx.
func readAll(ctx context.Context, from io.Reader, to chan<- []byte) {
	for {
		b := make([]byte, 32<<10)
		n, err := from.Read(b)
		if n > 0 {
			select {
			case to <- b[:n]:
			case <-ctx.Done():
				return
			}
		}
		switch {
		case ctx.Err() != nil:
			return
		case err != nil:
			close(to)
			return
		}
	}
}

func send(ctx context.Context, in *client.Input, read <-chan []byte, sizes <-chan os.Signal) {
	for {
		var err error
		select {
		case b, more := <-read:
			if more {
				_, err = in.Write(b)
			} else {
				err, read = in.End(), nil
			}
		case <-sizes:
			err = sizeOf(in)
		case <-in.Over():
			return
		case <-ctx.Done():
			return
		}
		if err != nil { // the command has ended, or this one has
			return
		}
	}
}

// sizeOf gives the container the size of this process's terminal.
func sizeOf(in *client.Input) error {
	columns, rows, err := term.GetSize(int(os.Stdin.Fd()))
	if err != nil {
		return nil // it is gone, as this process will be
	}
	return in.Resize(rows, columns)
}
