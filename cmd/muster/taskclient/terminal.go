package taskclient

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"

	"golang.org/x/term"

	"muster/cmd/muster/cli"
	"muster/node/client"
	"muster/offers/mesos"
)

// makeRawTerminal puts this process's terminal in raw mode, so that keys reach the container unchanged. It returns a
// ContainerInfo that requests a terminal of the same size, and a function that restores the terminal.
func makeRawTerminal() (*mesos.ContainerInfo, func(), error) {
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
	size := &mesos.TTYInfo_WindowSize{Rows: new(uint32(rows)), Columns: new(uint32(columns))}
	info := &mesos.ContainerInfo{Type: mesos.ContainerInfo_MESOS.Enum(), TtyInfo: &mesos.TTYInfo{WindowSize: size}}
	return info, func() { _ = term.Restore(fd, before) }, nil // fails only if the terminal is gone
}

// inputForwarder sends local input to a container. If the input is a terminal, it also sends changes of the terminal
// size.
type inputForwarder struct {
	agent    *client.Client
	id       *mesos.ContainerID
	from     io.Reader // nil to send no input
	terminal bool
	size     bool            // also send the initial terminal size, which differs from the container's
	onClose  func(err error) // called with the reason when the agent stops accepting input; may be nil
}

// start forwards input in the background until ctx is done or the agent stops accepting it.
func (f inputForwarder) start(ctx context.Context) error {
	in, err := f.agent.AttachInput(ctx, f.id)
	if err == nil && f.size {
		err = sendSize(in)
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
		cli.NotifyResize(sizes)
	}
	go func() {
		defer signal.Stop(sizes)
		send(ctx, in, read, sizes)
		if err := in.Close(); f.onClose != nil {
			f.onClose(err)
		}
	}()
	return nil
}

// readAll copies data from the input reader to the channel. It closes the channel when reading fails or reaches EOF,
// but not when ctx is done.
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
			err = sendSize(in)
		case <-in.Over():
			return
		case <-ctx.Done():
			return
		}
		if err != nil { // the remote command or this process is exiting
			return
		}
	}
}

// sendSize sends the size of this process's terminal to the container.
func sendSize(in *client.Input) error {
	columns, rows, err := term.GetSize(int(os.Stdin.Fd()))
	if err != nil {
		return nil // the terminal is gone, so this process is about to exit
	}
	return in.Resize(rows, columns)
}
