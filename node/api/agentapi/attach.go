package agentapi

import (
	"context"
	"errors"
	"io"
	"math"
	"mime"
	"net/http"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/isolate"
	"muster/node/api"
	"muster/node/recordio"
	"muster/node/users/audit"
	"muster/offers/acl"
	"muster/offers/mesos"
	agentv1 "muster/offers/mesos/agent"
)

// maxInput is the maximum size of a record in an input stream, in bytes.
const maxInput = 1 << 20

// attachOutput serves ATTACH_CONTAINER_OUTPUT, which streams the container's future output.
func (h *agentAPI) attachOutput(w http.ResponseWriter, r *http.Request, call *agentv1.Call) error {
	id := call.GetAttachContainerOutput().GetContainerId()
	if err := h.checkContainerCall(r, call, id, acl.AttachOutput, acl.AttachOutput); err != nil {
		return err
	}
	return h.stream(w, r, clearDeadlines(w, r), id)
}

// launchSession serves LAUNCH_NESTED_CONTAINER_SESSION. It launches a container that shares everything with its parent,
// streams its output, and kills it when the response ends.
func (h *agentAPI) launchSession(w http.ResponseWriter, r *http.Request, call *agentv1.Call) error {
	c := call.GetLaunchNestedContainerSession()
	launch := &agentv1.Call_LaunchContainer{ContainerId: c.GetContainerId(), Command: c.GetCommand(), Container: c.GetContainer()}
	if err := validLaunch(call, launch); err != nil {
		return err
	}
	if err := h.mayLaunch(r, launch, acl.LaunchSessionAs, acl.LaunchSessionUnder); err != nil {
		return err
	}
	if h.cfg.Attacher == nil {
		return api.Errorf(http.StatusNotImplemented, "this agent does not support attaching to containers")
	}
	ctx := clearDeadlines(w, r)
	known, err := h.agent.LaunchSession(ctx, launch)
	if known {
		return api.Errorf(http.StatusConflict, "container %s already exists", c.GetContainerId().Path())
	}
	if err != nil && ctx.Err() == nil {
		return containerError(err) // nothing to kill: this call did not create a container
	}
	// Kill the container even if the client disconnected during the launch. The container may have exited already.
	defer func() { _ = h.agent.KillContainer(context.WithoutCancel(ctx), c.GetContainerId(), 9) }()
	if err != nil {
		return containerError(err)
	}
	return h.stream(w, r, ctx, c.GetContainerId())
}

// stream sends a container's output, with heartbeats, until the output ends or the client disconnects. There is no
// write timeout, so a slow client is not disconnected.
func (h *agentAPI) stream(w http.ResponseWriter, r *http.Request, ctx context.Context, id *mesos.ContainerID) error {
	out, err := outputCodec(r)
	if err != nil {
		return err
	}
	at, err := h.attachable(ctx, id)
	if err != nil {
		return err
	}
	from, err := h.cfg.Attacher.AttachOutput(ctx, at)
	if err != nil {
		return attachError(err)
	}
	defer from.Close()
	defer context.AfterFunc(ctx, func() { from.Close() })()
	st := newOutputStream(noWriteDeadline{w}, r, out)
	pieces, done := make(chan isolate.OutputChunk), make(chan struct{})
	defer close(done)
	var cut error // safe to read after pieces is closed
	go func() {
		defer close(pieces)
		for {
			p, err := from.Next()
			if err == io.EOF {
				return
			}
			if err != nil {
				cut = err
				return
			}
			select {
			case pieces <- p:
			case <-done:
				return
			}
		}
	}()
	if pipe(ctx, st, pieces) == io.EOF && cut != nil {
		panic(http.ErrAbortHandler) // the client must not mistake a partial stream for a complete one
	}
	return nil // a disconnected client cannot receive an error
}

// noWriteDeadline is a ResponseWriter that ignores write deadlines.
type noWriteDeadline struct{ http.ResponseWriter }

func (noWriteDeadline) SetWriteDeadline(time.Time) error { return nil }

func (p noWriteDeadline) Unwrap() http.ResponseWriter { return p.ResponseWriter }

// newOutputStream starts the response stream. If the client requested RecordIO, the Message-Content-Type header names
// the record encoding. Otherwise the Content-Type header does.
func newOutputStream(w http.ResponseWriter, r *http.Request, out api.Codec) *api.Stream {
	if !wantsRecords(r) {
		return api.NewStream(w, out)
	}
	w.Header().Set("Message-Content-Type", out.MediaType)
	return api.NewStream(w, api.Codec{MediaType: api.MediaRecordIO, Append: out.Append})
}

// pipe sends the container output that arrives on the channel pieces. It returns io.EOF when the channel is closed.
func pipe(ctx context.Context, s *api.Stream, pieces <-chan isolate.OutputChunk) error {
	if err := s.Send(ioHeartbeat); err != nil {
		return err
	}
	return s.Follow(ctx, api.HeartbeatInterval, func(beat <-chan time.Time) ([]proto.Message, error) {
		select {
		case p, more := <-pieces:
			if !more {
				return nil, io.EOF
			}
			kind := agentv1.ProcessIO_Data_STDOUT
			if p.Stderr {
				kind = agentv1.ProcessIO_Data_STDERR
			}
			return []proto.Message{&agentv1.ProcessIO{Type: agentv1.ProcessIO_DATA.Enum(), Data: &agentv1.ProcessIO_Data{Type: kind.Enum(), Data: p.Data}}}, nil
		case <-beat:
			return []proto.Message{ioHeartbeat}, nil
		}
	})
}

var ioHeartbeat = &agentv1.ProcessIO{Type: agentv1.ProcessIO_CONTROL.Enum(), Control: &agentv1.ProcessIO_Control{
	Type: agentv1.ProcessIO_Control_HEARTBEAT.Enum(),
	Heartbeat: &agentv1.ProcessIO_Control_Heartbeat{
		Interval: &mesos.DurationInfo{Nanoseconds: proto.Int64(int64(api.HeartbeatInterval))},
	},
}}

// wantsRecords reports whether the client requests a RecordIO stream. As in Mesos, only the last Accept header counts,
// because mesos-go (used by the dcos CLI) sends an earlier Accept header for the encoding of the records.
func wantsRecords(r *http.Request) bool {
	accept := r.Header.Values("Accept")
	return len(accept) > 0 && accept[len(accept)-1] == api.MediaRecordIO
}

// outputCodec chooses the codec of an output stream.
func outputCodec(r *http.Request) (api.Codec, error) {
	if !wantsRecords(r) {
		return api.ResponseCodec(r)
	}
	switch r.Header.Get("Message-Accept") {
	case api.MediaJSON, "", "*/*":
		return api.JSONCodec, nil
	case api.MediaProtobuf:
		return api.ProtobufCodec, nil
	}
	return api.Codec{}, api.Errorf(http.StatusNotAcceptable, "Expecting 'Message-Accept' to allow '%s' or '%s'", api.MediaProtobuf, api.MediaJSON)
}

// attachInput serves ATTACH_CONTAINER_INPUT. The first record has the container's ID, and the rest carry its input.
func (h *agentAPI) attachInput(w http.ResponseWriter, r *http.Request) error {
	if err := api.AllowMethods(w, r, http.MethodPost); err != nil {
		return err
	}
	media, _, err := mime.ParseMediaType(r.Header.Get("Message-Content-Type"))
	if err != nil || media != api.MediaJSON && media != api.MediaProtobuf {
		return api.Errorf(http.StatusUnsupportedMediaType, "Expecting 'Message-Content-Type' of %s or %s", api.MediaJSON, api.MediaProtobuf)
	}
	// Full duplex lets an error response be sent immediately, before the client has finished sending.
	if err := http.NewResponseController(w).EnableFullDuplex(); err != nil && !errors.Is(err, http.ErrNotSupported) {
		return err
	}
	w.Header().Set("Connection", "close") // the server would parse any unread input as the connection's next request
	ctx := clearDeadlines(w, r)
	records := recordio.NewReader(r.Body, maxInput)
	call, err := nextInput(records, media)
	if err != nil {
		return api.Errorf(http.StatusBadRequest, "Failed to read the first record: %v", err)
	}
	first := call.GetAttachContainerInput()
	if first.GetType() != agentv1.Call_AttachContainerInput_CONTAINER_ID {
		return invalidCall("Expecting 'attach_container_input.type' to be CONTAINER_ID in the first record")
	}
	audit.RecordCall(r, call)
	if err := h.checkContainerCall(r, call, first.GetContainerId(), acl.AttachInput, acl.AttachInput); err != nil {
		return err
	}
	at, err := h.attachable(ctx, first.GetContainerId())
	if err != nil {
		return err
	}
	to, err := h.cfg.Attacher.AttachInput(ctx, at)
	if err != nil {
		return attachError(err)
	}
	defer to.Close()
	defer context.AfterFunc(ctx, func() { to.Close() })()
	for {
		call, err := nextInput(records, media)
		if errors.Is(err, io.EOF) {
			api.WriteEmpty(w, http.StatusOK)
			return nil
		}
		if err != nil {
			return api.Errorf(http.StatusBadRequest, "Failed to read a record: %v", err)
		}
		if err := feedInput(to, call.GetAttachContainerInput()); err != nil {
			return err
		}
	}
}

func nextInput(records *recordio.Reader, media string) (*agentv1.Call, error) {
	record, err := records.Next()
	if err != nil {
		return nil, err
	}
	var call agentv1.Call
	if err := (api.Codec{MediaType: media}).CheckElements(record, &call); err != nil {
		return nil, err
	}
	if media == api.MediaProtobuf {
		err = mesos.Unmarshal(record, &call)
	} else {
		err = mesos.UnmarshalJSON(record, &call)
	}
	if err == nil && call.GetType() != agentv1.Call_ATTACH_CONTAINER_INPUT {
		err = errors.New("expecting 'type' to be ATTACH_CONTAINER_INPUT")
	}
	return &call, err
}

// feedInput passes one input record to the container.
func feedInput(to isolate.Input, call *agentv1.Call_AttachContainerInput) error {
	p := call.GetProcessIo()
	switch {
	case call.GetType() != agentv1.Call_AttachContainerInput_PROCESS_IO || p == nil:
		return invalidCall("Expecting 'attach_container_input.process_io' to be present")
	case p.GetType() == agentv1.ProcessIO_CONTROL && p.GetControl().GetType() == agentv1.ProcessIO_Control_TTY_INFO:
		size := p.GetControl().GetTtyInfo().GetWindowSize()
		if size.GetRows() > math.MaxUint16 || size.GetColumns() > math.MaxUint16 {
			return invalidCall("'process_io.control.tty_info.window_size' is larger than any terminal")
		}
		return to.Resize(uint16(size.GetRows()), uint16(size.GetColumns()))
	case p.GetType() == agentv1.ProcessIO_CONTROL:
		return nil // any other control message is a heartbeat
	case p.GetType() != agentv1.ProcessIO_DATA || p.GetData().GetType() != agentv1.ProcessIO_Data_STDIN:
		return invalidCall("Expecting 'process_io.data.type' to be STDIN")
	case len(p.GetData().GetData()) == 0:
		return to.CloseWrite()
	}
	_, err := to.Write(p.GetData().GetData())
	return err
}

// attachable returns the driver's ID for a container, or an error if attaching is not supported.
func (h *agentAPI) attachable(ctx context.Context, id *mesos.ContainerID) (isolate.ID, error) {
	if h.cfg.Attacher == nil {
		return "", api.Errorf(http.StatusNotImplemented, "this agent does not support attaching to containers")
	}
	at, err := h.agent.ContainerID(ctx, id)
	if err != nil {
		return "", containerError(err)
	}
	return at, nil
}

// attachError maps a driver error to an HTTP status.
func attachError(err error) error {
	switch {
	case errors.Is(err, isolate.ErrUnknownContainer):
		return api.Errorf(http.StatusNotFound, "%v", err)
	case errors.Is(err, isolate.ErrNotAttachable):
		return api.Errorf(http.StatusBadRequest, "%v", err)
	case errors.Is(err, isolate.ErrInputAttached):
		return api.Errorf(http.StatusConflict, "%v", err)
	}
	return err
}
