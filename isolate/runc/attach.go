package runc

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"muster/isolate"
	"muster/isolate/runc/state"
)

var _ isolate.Attacher = (*Driver)(nil)

// setAttachOptions copies the terminal and stream settings from spec to task.
func setAttachOptions(task *state.Task, spec isolate.Spec) {
	task.Streams, task.OpenStdin = spec.Streams, spec.OpenStdin
	if !spec.Terminal && spec.Container.GetTtyInfo() == nil {
		return
	}
	size := spec.Container.GetTtyInfo().GetWindowSize()
	task.Terminal = &state.TerminalSize{Rows: uint16(size.GetRows()), Columns: uint16(size.GetColumns())}
}

// AttachInput opens the container's input.
func (d *Driver) AttachInput(ctx context.Context, id isolate.ID) (isolate.Input, error) {
	conn, err := d.dial(ctx, id, state.FrameInput)
	if err != nil {
		return nil, fmt.Errorf("attach to the input of container %s: %w", id, err)
	}
	return input{conn}, nil
}

// AttachOutput opens the container's output.
func (d *Driver) AttachOutput(ctx context.Context, id isolate.ID) (isolate.Output, error) {
	conn, err := d.dial(ctx, id, state.FrameOutput)
	if err != nil {
		return nil, fmt.Errorf("attach to the output of container %s: %w", id, err)
	}
	return output{conn}, nil
}

// dial connects to the container's shim and requests access to the input (FrameInput) or the output (FrameOutput).
func (d *Driver) dial(ctx context.Context, id isolate.ID, what byte) (*net.UnixConn, error) {
	if err := checkID(id); err != nil {
		return nil, err
	}
	dir := d.dir(id)
	if !dir.Exists() {
		return nil, isolate.ErrUnknownContainer
	}
	conn, err := dir.Dial()
	if errors.Is(err, os.ErrNotExist) || errors.Is(err, unix.ECONNREFUSED) {
		return nil, isolate.ErrNotAttachable
	}
	if err != nil {
		return nil, err
	}
	stop := context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Unix(1, 0)) })
	kind, err := byte(0), state.WriteFrame(conn, what, nil)
	if err == nil {
		kind, _, err = state.ReadFrame(conn)
	}
	if !stop() && ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	switch {
	case err == nil && kind == state.FrameOK:
		return conn, nil
	case err == nil && kind == state.FrameBusy:
		err = isolate.ErrInputAttached
	case err == nil, errors.Is(err, io.EOF):
		err = isolate.ErrNotAttachable
	}
	conn.Close()
	return nil, err
}

type input struct{ *net.UnixConn }

// Write sends data to the container's input, split into frames.
func (i input) Write(p []byte) (int, error) {
	for done := 0; done < len(p); {
		n := min(len(p)-done, 16<<10)
		if err := state.WriteFrame(i.UnixConn, state.FrameStdin, p[done:done+n]); err != nil {
			return done, err
		}
		done += n
	}
	return len(p), nil
}

func (i input) CloseWrite() error { return state.WriteFrame(i.UnixConn, state.FrameStdin, nil) }

func (i input) Resize(rows, columns uint16) error {
	size := binary.BigEndian.AppendUint16(binary.BigEndian.AppendUint16(nil, rows), columns)
	return state.WriteFrame(i.UnixConn, state.FrameWindow, size)
}

type output struct{ conn *net.UnixConn }

func (o output) Next() (isolate.OutputChunk, error) {
	kind, data, err := state.ReadFrame(o.conn)
	switch {
	case err == io.EOF: // the shim disconnected this reader, or died
		return isolate.OutputChunk{}, io.ErrUnexpectedEOF
	case err != nil:
		return isolate.OutputChunk{}, err
	case kind == state.FrameExit:
		return isolate.OutputChunk{}, io.EOF
	}
	return isolate.OutputChunk{Stderr: kind == state.FrameStderr, Data: data}, nil
}

func (o output) Close() error { return o.conn.Close() }
