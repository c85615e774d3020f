package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"

	"google.golang.org/protobuf/proto"

	"muster/node/recordio"
	"muster/offers/mesos"
	"muster/offers/mesos/agent"
)

// Output is the stream of a container's stdout and stderr.
type Output struct {
	body    io.ReadCloser
	records *recordio.Reader
}

// Exec runs a command in a new nested container with the given ID. The container shares the files, processes and limits
// of its running parent. info can request a terminal. Closing the returned Output kills the command.
func (c *Client) Exec(ctx context.Context, id *mesos.ContainerID, command *mesos.CommandInfo, info *mesos.ContainerInfo) (*Output, error) {
	return c.output(ctx, &agent.Call{
		Type: agent.Call_LAUNCH_NESTED_CONTAINER_SESSION.Enum(),
		LaunchNestedContainerSession: &agent.Call_LaunchNestedContainerSession{
			ContainerId: id, Command: command, Container: info,
		},
	})
}

// AttachOutput streams the future output of a container that has a terminal or attachable streams.
func (c *Client) AttachOutput(ctx context.Context, id *mesos.ContainerID) (*Output, error) {
	return c.output(ctx, &agent.Call{
		Type: agent.Call_ATTACH_CONTAINER_OUTPUT.Enum(), AttachContainerOutput: &agent.Call_AttachContainerOutput{ContainerId: id},
	})
}

func (c *Client) output(ctx context.Context, call *agent.Call) (*Output, error) {
	resp, err := c.post(ctx, operatorPath, call, c.callHeader())
	if err != nil {
		return nil, fmt.Errorf("%s: %w", call.GetType(), err)
	}
	return &Output{resp.Body, c.newReader(resp.Body)}, nil
}

// Copy copies the output to stdout and stderr until the container exits or the Output is closed.
func (o *Output) Copy(stdout, stderr io.Writer) error {
	for {
		record, err := o.records.Next()
		switch {
		case err == io.EOF:
			return nil
		case errors.Is(err, io.ErrUnexpectedEOF):
			return fmt.Errorf("the agent closed the stream because it stopped or because this client read too slowly (%w)", err)
		case err != nil:
			return err
		}
		var p agent.ProcessIO
		if err := proto.Unmarshal(record, &p); err != nil {
			return fmt.Errorf("read container output: %w", err)
		}
		to := stdout
		if p.GetData().GetType() == agent.ProcessIO_Data_STDERR {
			to = stderr
		}
		if _, err := to.Write(p.GetData().GetData()); err != nil {
			return err
		}
	}
}

// Close closes the stream. If the stream came from Exec, this kills the command.
func (o *Output) Close() error { return o.body.Close() }

// Input is the stream to a container's stdin. It is not safe for concurrent use.
type Input struct {
	pipe *io.PipeWriter
	to   *recordio.Writer
	over chan struct{} // closed when the agent responds, at the end of the stream
	err  error         // the error from the agent's response
}

// AttachInput opens the stdin of a container that was started by Exec or has a terminal.
func (c *Client) AttachInput(ctx context.Context, id *mesos.ContainerID) (*Input, error) {
	reader, writer := io.Pipe()
	in := &Input{pipe: writer, to: recordio.NewWriter(writer), over: make(chan struct{})}
	header := http.Header{"Content-Type": {"application/recordio"}, "Message-Content-Type": {string(Protobuf)}}
	// A node may respond before the stream ends, and would then parse the rest of it as the connection's next request.
	header.Set("Connection", "close")
	go func() {
		resp, err := c.do(ctx, http.MethodPost, operatorPath, reader, header)
		if err == nil {
			err = resp.Body.Close()
		}
		reader.CloseWithError(io.ErrClosedPipe)
		in.err = err
		close(in.over)
	}()
	return in, in.send(&agent.Call_AttachContainerInput{
		Type: agent.Call_AttachContainerInput_CONTAINER_ID.Enum(), ContainerId: id,
	})
}

func (in *Input) send(what *agent.Call_AttachContainerInput) error {
	record, err := proto.Marshal(&agent.Call{Type: agent.Call_ATTACH_CONTAINER_INPUT.Enum(), AttachContainerInput: what})
	if err != nil {
		return err
	}
	return in.to.Write(record)
}

func (in *Input) io(p *agent.ProcessIO) error {
	return in.send(&agent.Call_AttachContainerInput{Type: agent.Call_AttachContainerInput_PROCESS_IO.Enum(), ProcessIo: p})
}

// Write sends b to the container's stdin. b must not be empty.
func (in *Input) Write(b []byte) (int, error) {
	data := &agent.ProcessIO_Data{Type: agent.ProcessIO_Data_STDIN.Enum(), Data: b}
	if err := in.io(&agent.ProcessIO{Type: agent.ProcessIO_DATA.Enum(), Data: data}); err != nil {
		return 0, err
	}
	return len(b), nil
}

// End sends EOF to the container's stdin.
func (in *Input) End() error {
	data := &agent.ProcessIO_Data{Type: agent.ProcessIO_Data_STDIN.Enum(), Data: []byte{}}
	return in.io(&agent.ProcessIO{Type: agent.ProcessIO_DATA.Enum(), Data: data})
}

// Resize sets the size of the container's terminal, in characters.
func (in *Input) Resize(rows, columns int) error {
	size := &mesos.TTYInfo_WindowSize{Rows: new(uint32(rows)), Columns: new(uint32(columns))}
	return in.io(&agent.ProcessIO{Type: agent.ProcessIO_CONTROL.Enum(), Control: &agent.ProcessIO_Control{
		Type: agent.ProcessIO_Control_TTY_INFO.Enum(), TtyInfo: &mesos.TTYInfo{WindowSize: size},
	}})
}

// Over returns a channel that is closed when the agent stops accepting input. This happens when the agent rejects the
// stream or the container exits. Close then returns the reason.
func (in *Input) Over() <-chan struct{} { return in.over }

// Close closes the stream. If the agent rejected the stream, Close returns that error.
func (in *Input) Close() error {
	in.pipe.Close()
	<-in.over
	return in.err
}
