package machine

import (
	"log/slog"
	"testing"

	"muster/node/config"
)

func TestGPUsMayBeMissingOnlyIfAllowed(t *testing.T) {
	var cfg config.Config
	cfg.Resources = "gpus:999"
	log := slog.New(slog.DiscardHandler)
	if _, _, err := openGPUs(cfg, false, log); err == nil {
		t.Error("missing GPUs were accepted")
	}
	if d, missing, err := openGPUs(cfg, true, log); err != nil || missing+len(d.GPUs) != 999 {
		t.Errorf("got %d missing GPUs, %v", missing, err)
	}
}
