package api

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"muster/isolate/lib/httpheader"
	"muster/node/feature"
	"muster/node/gateway"
	"muster/node/lib/elements"
	"muster/node/users/audit"
	"muster/offers/mesos"
)

const (
	MediaJSON     = "application/json"
	MediaProtobuf = "application/x-protobuf"
	MediaRecordIO = "application/recordio" // a stream; the Message-* headers give the encoding of its records
	maxBody       = 16 << 20               // maximum size of a request body, in bytes
)

// Codec is one of the two supported encodings, JSON and protobuf.
type Codec struct {
	MediaType string
	Append    func(dst []byte, m proto.Message) ([]byte, error)
}

var (
	JSONCodec     = Codec{MediaJSON, mesos.AppendJSON}
	ProtobufCodec = Codec{MediaProtobuf, proto.MarshalOptions{AllowPartial: true}.MarshalAppend}
)

// Errorf returns an error that is sent to the client with the given status code.
func Errorf(code int, format string, args ...any) error {
	return feature.Errorf(code, format, args...)
}

// ReadCall decodes the body of a POST request into m. what is the message's name in errors, such as "Call". The checks,
// their order and their error texts match Mesos. Mesos: src/master/http.cpp, Master::Http::scheduler.
func ReadCall(w http.ResponseWriter, r *http.Request, what string, m proto.Message) error {
	defer audit.RecordCall(r, m)
	if err := AllowMethods(w, r, http.MethodPost); err != nil {
		return err
	}
	c, err := requestCodec(r)
	if err != nil {
		return err
	}
	body, err := ReadBody(w, r)
	if err != nil {
		return err
	}
	if err := c.CheckElements(body, m); err != nil {
		return err
	}
	if c.MediaType == MediaProtobuf {
		if err := mesos.Unmarshal(body, m); err != nil {
			return Errorf(http.StatusBadRequest, "Failed to parse body into %s protobuf: %v", what, err)
		}
		return nil
	}
	err = mesos.UnmarshalJSON(body, m)
	var syntax *mesos.SyntaxError
	switch {
	case errors.As(err, &syntax):
		return Errorf(http.StatusBadRequest, "Failed to parse body into JSON: %v", err)
	case err != nil:
		return Errorf(http.StatusBadRequest, "Failed to convert JSON into %s protobuf: %v", what, err)
	}
	return unknownType(body, m)
}

// CheckElements returns a 400 error if decoding body into m could take too much memory.
func (c Codec) CheckElements(body []byte, m proto.Message) (err error) {
	limit, message := elements.Default, m.ProtoReflect().Descriptor()
	if api := message.ParentFile().Package().Name(); api == "scheduler" || api == "executor" {
		limit = elements.Framework
	}
	if c.MediaType == MediaProtobuf {
		err = limit.CheckProtobuf(body, message)
	} else {
		err = limit.CheckJSON(body)
	}
	if err != nil {
		return Errorf(http.StatusBadRequest, "Failed to parse body: it has %v", err)
	}
	return nil
}

// MissingField returns the name of a required field that call lacks, or "" if none is missing. A call needs a "type"
// field and a payload field with the name of that type. The payload is not required for the types listed in optional.
func MissingField(call proto.Message, optional ...string) string {
	m := call.ProtoReflect()
	fields := m.Descriptor().Fields()
	kind := fields.ByName("type")
	if !m.Has(kind) {
		return "type"
	}
	name := strings.ToLower(string(kind.Enum().Values().ByNumber(m.Get(kind).Enum()).Name()))
	if payload := fields.ByName(protoreflect.Name(name)); payload == nil || m.Has(payload) || slices.Contains(optional, name) {
		return ""
	}
	return name
}

// unknownType returns an error if the JSON body names an unknown call type. This check is needed because the decoder
// silently drops unknown enum values.
func unknownType(body []byte, m proto.Message) error {
	d := m.ProtoReflect().Descriptor()
	field := d.Fields().ByName("type")
	var printed struct {
		Type string `json:"type"`
	}
	if field == nil || m.ProtoReflect().Has(field) || json.Unmarshal(body, &printed) != nil || printed.Type == "" {
		return nil
	}
	var known []string
	for i := range field.Enum().Values().Len() {
		known = append(known, string(field.Enum().Values().Get(i).Name()))
	}
	return Errorf(http.StatusBadRequest, "Failed to validate %s::Call: Expecting 'type' to be present: '%.64s' is none of %s",
		d.ParentFile().Package().Name(), printed.Type, strings.Join(known, ", "))
}

// AllowMethods returns a 405 error unless the request uses one of the methods.
func AllowMethods(w http.ResponseWriter, r *http.Request, methods ...string) error {
	if slices.Contains(methods, r.Method) {
		return nil
	}
	w.Header().Set("Allow", strings.Join(methods, ", "))
	return Errorf(http.StatusMethodNotAllowed, "Expecting one of { '%s' }, but received '%s'", strings.Join(methods, "', '"), r.Method)
}

// requestCodec returns the codec of the request body. Media type parameters, such as a charset, are accepted.
func requestCodec(r *http.Request) (Codec, error) {
	header := r.Header.Get("Content-Type")
	if header == "" {
		return Codec{}, Errorf(http.StatusBadRequest, "Expecting 'Content-Type' to be present")
	}
	media, _, err := mime.ParseMediaType(header)
	switch {
	case err == nil && media == MediaJSON:
		return JSONCodec, nil
	case err == nil && media == MediaProtobuf:
		return ProtobufCodec, nil
	}
	return Codec{}, Errorf(http.StatusUnsupportedMediaType, "Expecting 'Content-Type' of %s or %s, but received '%s'", MediaJSON, MediaProtobuf, header)
}

// ReadBody reads the whole request body, up to 16 MB.
func ReadBody(w http.ResponseWriter, r *http.Request) ([]byte, error) {
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxBody))
	var large *http.MaxBytesError
	switch {
	case errors.Is(err, gateway.ErrTooManyCalls):
		return nil, err
	case errors.As(err, &large):
		return nil, Errorf(http.StatusRequestEntityTooLarge, "Request body is larger than %d bytes", large.Limit)
	case err != nil:
		return nil, Errorf(http.StatusBadRequest, "Failed to read request body: %v", err)
	}
	// Stripping a byte order mark is safe for protobuf bodies, which never start with one.
	return mesos.Text(body), nil
}

// ResponseCodec chooses the codec of the response. It prefers JSON if the client accepts both or sends no Accept
// header.
func ResponseCodec(r *http.Request) (Codec, error) {
	accept := r.Header.Values("Accept")
	switch {
	case strings.Join(accept, "") == "" || httpheader.Accepts(accept, MediaJSON, "application/*", "*/*"):
		return JSONCodec, nil
	case httpheader.Accepts(accept, MediaProtobuf, "application/*", "*/*"):
		return ProtobufCodec, nil
	}
	return Codec{}, Errorf(http.StatusNotAcceptable, "Expecting 'Accept' to allow '%s' or '%s'", MediaProtobuf, MediaJSON)
}

// WriteMessage responds with 200 and m. It always sets Content-Length, because some clients treat a response without it
// as a stream.
func WriteMessage(w http.ResponseWriter, c Codec, m proto.Message) error {
	body, err := c.Append(nil, m)
	if err != nil {
		return fmt.Errorf("encode %s: %w", m.ProtoReflect().Descriptor().FullName(), err)
	}
	WriteBody(w, http.StatusOK, c.MediaType, body)
	return nil
}
