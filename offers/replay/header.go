package replay

import (
	"encoding/json"
	"fmt"

	"google.golang.org/protobuf/proto"

	"muster/offers"
	"muster/offers/registry"
	"muster/offers/replay/record"
)

// RecordHeader returns the header of a recording, which holds the master's config and initial registry. It fills in the
// config's defaults, because the version that replays the recording may have different defaults.
func RecordHeader(cfg offers.Config, facts *registry.State) (*record.Header, error) {
	cfg = cfg.WithDefaults()
	h := &record.Header{
		Format: proto.Uint32(record.Format), MasterId: new(cfg.MasterID), Part: proto.Uint32(0),
		Info: cfg.Info, Registry: &registry.Snapshot{},
	}
	cfg.Info = nil
	var err error
	if h.Config, err = json.Marshal(cfg); err != nil {
		return nil, fmt.Errorf("record the config: %w", err)
	}
	state, err := facts.Encode()
	if err != nil {
		return nil, err
	}
	if err := (proto.UnmarshalOptions{AllowPartial: true}).Unmarshal(state, h.Registry); err != nil {
		return nil, fmt.Errorf("record the registry: %w", err)
	}
	return h, nil
}

// fromHeader returns the config and initial registry stored in a header.
func fromHeader(h *record.Header) (offers.Config, *registry.State, error) {
	var cfg offers.Config
	if err := json.Unmarshal(h.GetConfig(), &cfg); err != nil {
		return cfg, nil, fmt.Errorf("the recorded config: %w", err)
	}
	cfg.Info = h.GetInfo()
	state, err := (proto.MarshalOptions{AllowPartial: true}).Marshal(h.GetRegistry())
	if err != nil {
		return cfg, nil, fmt.Errorf("the recorded registry: %w", err)
	}
	facts, err := registry.Decode(state)
	return cfg, facts, err
}
